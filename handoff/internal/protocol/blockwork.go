package protocol

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// A Packing is the work of an [EffectPack]. The host sets the schema and adds the processes
// that may travel in a block, in their order. The others are cut over singly.
type Packing struct {
	Shard     segue.ShardID
	Kind      string
	Processes []Packable

	Schema      uint32 // version of the states
	Fingerprint [8]byte
	Cost        time.Duration // of encoding one process, without the wait for a worker; 0 if unknown

	session segue.SessionID
	id      uint32
	turn    uint64

	data    []byte
	hash    segue.Digest
	entries []Entry // scratch
	table   []byte  // scratch
}

// A Packable is an idle process that runs no turn until its [Packing] is reported.
type Packable struct {
	Key   string
	Table []Entry // read-only

	ver  uint64
	size uint32 // of its member; 0 if it was not added
}

// Add appends a process with its reply table, whose entries are aged as of now.
func (p *Packing) Add(i int, c Contents, table []Entry, now int64) error {
	m := member{Contents: c, ver: p.Processes[i].ver}

	if p.entries = appendAged(p.entries[:0], table, now); len(p.entries) > 0 {
		b, err := wire.AppendState(p.table[:0], &p.entries)
		if err != nil {
			return fmt.Errorf("encode the reply table: %w", err)
		}

		p.table, m.table = b, b
	}

	if p.data == nil { // members tend to be alike
		p.data = slices.Grow(PieceMemory(), min((len(c.State)+len(m.table))*(len(p.Processes)-i), maxSpare/2))
	}

	before := len(p.data)
	p.data = m.append(p.data)
	p.Processes[i].size = uint32(len(p.data) - before)

	return nil
}

// Size returns the bytes that were added.
func (p *Packing) Size() int { return len(p.data) }

// SealBlock ends the host's work. It needs no lock, and precedes [Packed].
func SealBlock(p *Packing) { p.hash = hashBlock(p.data) }

func hashBlock(members []byte) segue.Digest { return sha256.Sum256(members) }

// An Arrival is the work of an [EffectCheck]: a block that the target converts and checks.
type Arrival struct {
	Shard segue.ShardID
	Block *Block // read-only

	session  segue.SessionID
	received []byte
	hash     segue.Digest
	checked  packedBlock
}

// Check passes each member to convert, which returns it in this release's version, or false to
// reject it. The result may share memory with the argument; neither is retained. Members that
// Check does not reach are rejected.
func (a *Arrival) Check(convert func(key string, in Contents) (Contents, bool)) {
	b, rest := &a.checked, a.received
	b.data = slices.Grow(PieceMemory(), len(rest))

	for i, key := range a.Block.Keys {
		m, size := nextMember(rest)
		rest = rest[size:]

		ok := len(m.table) == 0 || wire.ReadableAs[[]Entry](m.table, wire.TransferLimits())
		if ok {
			m.Contents, ok = convert(key, m.Contents)
		}

		if ok {
			b.members[i] = packedMember{offset: uint32(len(b.data)), size: uint32(size), value: m.Value}
			b.data = m.append(b.data)
		}
	}
}

// SealArrival ends the host's work. It needs no lock, and precedes [Checked].
func SealArrival(a *Arrival) {
	scratch := a.checked.data
	a.hash, a.checked.data = hashBlock(a.received), bytes.Clone(scratch) // it is kept, so without spare capacity

	FreePiece(scratch)
	FreePiece(a.received)
	a.received = nil
}
