package protocol

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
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

	data   []byte
	hash   segue.Digest
	tables record.TableEncoder
}

// A Packable is an idle process that runs no turn until its [Packing] is reported.
type Packable struct {
	Key   string
	Table []record.Entry // read-only

	ver  uint64
	size uint32 // of its member; 0 if it was not added
}

// Add appends a process with its reply table, whose entries are aged as of now.
func (p *Packing) Add(i int, c frame.Contents, table []record.Entry, now int64) error {
	encoded, err := p.tables.Encode(table, now)
	if err != nil {
		return err
	}

	m := frame.Member{Contents: c, Ver: p.Processes[i].ver, Table: encoded}

	if p.data == nil { // members tend to be alike
		p.data = slices.Grow(record.PieceMemory(), min((len(c.State)+len(m.Table))*(len(p.Processes)-i), record.MaxSpare/2))
	}

	before := len(p.data)
	p.data = m.Append(p.data)
	p.Processes[i].size = uint32(len(p.data) - before)

	return nil
}

// Size returns the bytes that were added.
func (p *Packing) Size() int { return len(p.data) }

// SealBlock ends the host's work. It needs no lock, and precedes [Packed].
func SealBlock(p *Packing) { p.hash = sha256.Sum256(p.data) }

// An Arrival is the work of an [EffectCheck]: a block that the target converts and checks.
type Arrival struct {
	Shard segue.ShardID
	Block *frame.Block // read-only

	session  segue.SessionID
	received []byte
	hash     segue.Digest
	checked  packedBlock
}

// Check passes each member to convert, which returns it in this release's version, or false to
// reject it. The result may share memory with the argument; neither is retained. Members that
// Check does not reach are rejected.
func (a *Arrival) Check(convert func(key string, in frame.Contents) (frame.Contents, bool)) {
	b, rest := &a.checked, a.received
	b.data = slices.Grow(record.PieceMemory(), len(rest))

	for i, key := range a.Block.Keys {
		m, size := frame.NextMember(rest)
		rest = rest[size:]

		ok := len(m.Table) == 0 || wire.ReadableAs[[]record.Entry](m.Table, wire.TransferLimits())
		if ok {
			m.Contents, ok = convert(key, m.Contents)
		}

		if ok {
			b.members[i] = packedMember{offset: uint32(len(b.data)), size: uint32(size), value: m.Value}
			b.data = m.Append(b.data)
		}
	}
}

// SealArrival ends the host's work. It needs no lock, and precedes [Checked].
func SealArrival(a *Arrival) {
	scratch := a.checked.data
	a.hash, a.checked.data = sha256.Sum256(a.received), bytes.Clone(scratch) // it is kept, so without spare capacity

	record.FreePiece(scratch)
	record.FreePiece(a.received)
	a.received = nil
}
