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

// A Packing is a block that an [EffectPack] asks the host to encode. The host sets the schema and calls
// [Packing.Add], in order, for those of Processes that may travel in a block. The others are cut over singly.
type Packing struct {
	Shard     segue.ShardID
	Kind      string
	Processes []Packable
	Swap      bool // the target is the mirror, so [Packing.Add] needs only the idle time

	Schema      uint32 // version of the states
	Fingerprint [8]byte
	Cost        time.Duration // of encoding one process, without the wait for a worker; 0 if unknown

	session segue.SessionID
	id      uint32
	turn    uint64
	stores  bool // the source also writes each member to the shared store, for an older target release
	idle    bool // members keep their idle times

	data   []byte
	extras []byte // scratch buffer for the extras of one member
	hash   segue.Digest
	tables record.TableEncoder
}

// A Packable is an idle process that runs no turn until its [Packing] is passed to [Packed].
type Packable struct {
	Key   string
	Table []record.Entry // read-only

	ver      uint64
	size     uint32 // encoded size in the block; 0 if it was not added
	snapshot snapshot
	mirrored *segue.Digest // in a swap: hash of the last record sent to the mirror
}

// A snapshot is a block member in the store's format. It is empty unless this node has to store the member.
type snapshot struct {
	data []byte
	at   int64 // the time to which its timers and reply ages are relative
}

// snapshotOf encodes a member for the store, in the schema version in which it travels.
func snapshotOf(b *frame.Block, m *frame.Member, c *frame.Contents, at int64) (snapshot, error) {
	data, err := record.EncodeSnapshot(new(b.Record(m.Ver, c)), m.Table)

	return snapshot{data, at}, err
}

// block describes the block without its keys.
func (p *Packing) block() *frame.Block {
	return &frame.Block{ID: p.id, Kind: p.Kind, Schema: p.Schema, Fingerprint: p.Fingerprint, Swap: p.Swap}
}

// Add appends process i to the block, with its reply table. The times in the table are encoded as ages relative to
// now.
func (p *Packing) Add(i int, c frame.Contents, table []record.Entry, now int64) error {
	if p.Swap {
		c, table = frame.Contents{State: p.Processes[i].mirrored[:], Idle: c.Idle}, nil
	}

	if !p.idle {
		c.Idle = 0
	}

	encoded, err := p.tables.Encode(table, now)
	if err == nil {
		p.extras, err = record.AppendExtras(p.extras[:0], &c.Extras)
	}

	m := frame.Member{Ver: p.Processes[i].ver, State: c.State, Residue: c.Residue, Table: encoded, Extras: p.extras}
	if err == nil && p.stores {
		p.Processes[i].snapshot, err = snapshotOf(p.block(), &m, &c, now)
	}

	if err != nil {
		return err
	}

	if p.data == nil { // estimate the block's size from its first member
		p.data = slices.Grow(record.PieceMemory(), min((len(m.State)+len(m.Table)+len(m.Extras))*(len(p.Processes)-i), record.MaxSpare/2))
	}

	before := len(p.data)
	p.data = m.Append(p.data)
	p.Processes[i].size = uint32(len(p.data) - before)

	return nil
}

// Size returns the bytes that were added.
func (p *Packing) Size() int { return len(p.data) }

// Seal hashes the block once the host has added all members. It needs no lock, and precedes [Packed].
func (p *Packing) Seal() { p.hash = sha256.Sum256(p.data) }

// An Arrival is the work of an [EffectCheck]: a block that the target converts and checks.
type Arrival struct {
	Shard segue.ShardID
	Block *frame.Block // read-only

	session  segue.SessionID
	received []byte
	checked  checkedBlock
}

// Check passes each member to convert, which returns it in this release's version, or false to reject it. The
// result may share memory with the argument; their bytes are not retained, and changes to the extras are ignored.
// If Check is not called or is interrupted, the unchecked members count as rejected.
func (a *Arrival) Check(convert func(key string, in frame.Contents) (frame.Contents, bool)) {
	b, rest := &a.checked, a.received
	b.data = slices.Grow(record.PieceMemory(), len(rest))

	for i, key := range a.Block.Keys {
		m, size := frame.NextMember(rest)
		rest = rest[size:]

		c, err := m.Contents()
		if err == nil && b.snapshots != nil {
			b.snapshots[i], err = snapshotOf(a.Block, &m, &c, b.at)
		}

		if err != nil || (len(m.Table) > 0 && !wire.ReadableAs[[]record.Entry](m.Table, wire.TransferLimits())) {
			continue
		}

		if c, ok := convert(key, c); ok {
			b.members[i] = packedMember{offset: uint32(len(b.data)), size: uint32(size), value: c.Value, wake: c.Wake}
			m.State, m.Residue = c.State, c.Residue
			b.data = m.Append(b.data)
		}
	}
}

// Seal hashes the received block and frees its buffers after the check. It needs no lock, and precedes
// [Checked].
func (a *Arrival) Seal() {
	scratch := a.checked.data
	a.checked.hash, a.checked.data = sha256.Sum256(a.received), bytes.Clone(scratch) // the block is long-lived, so drop the spare capacity

	record.FreePiece(scratch)
	record.FreePiece(a.received)
	a.received = nil
}
