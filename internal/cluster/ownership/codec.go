package ownership

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// EntryVersion is the payload version of all commands. Adding a command does not raise it, so older releases can
// still read a log that does not use the command.
const EntryVersion = 1

// MaxEntry is the largest encoded entry, in bytes. Raft delays its heartbeats
// behind larger ones.
const MaxEntry = 256 << 10

// An Entry is the encoded form of a command in the Raft log.
type Entry struct {
	Type     Type   `msgpack:"t"`
	Version  uint8  `msgpack:"v"`
	Proposer uint64 `msgpack:"p"` // start token of the node that proposed it
	Seq      uint64 `msgpack:"s"` // sequence number among the proposals with that start token
	Payload  []byte `msgpack:"b"`
}

// Encode returns the entry of a command.
func Encode(c Command, proposer, seq uint64) ([]byte, error) {
	payload, err := wire.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Type(), err)
	}

	b, err := wire.Marshal(Entry{Type: c.Type(), Version: EntryVersion, Proposer: proposer, Seq: seq, Payload: payload})
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Type(), err)
	}

	if len(b) > MaxEntry {
		return nil, fmt.Errorf("encode %s: %d bytes, at most %d: %w", c.Type(), len(b), MaxEntry, segue.ErrTooLarge)
	}

	return b, nil
}

// Decode reads an entry. A type or version that this release does not know
// gives an error that matches [segue.ErrUnsupported]: the node must stop
// serving and keep its log, since it can no longer follow it.
func Decode(b []byte) (Entry, Command, error) {
	var e Entry
	if err := wire.Unmarshal(b, &e, limits()); err != nil {
		return Entry{}, nil, fmt.Errorf("decode entry: %w", err)
	}

	if e.Version != EntryVersion {
		return e, nil, fmt.Errorf("entry has version %d, this release supports %d: %w", e.Version, EntryVersion, segue.ErrUnsupported)
	}

	c, err := decodeCommand(e)
	if err != nil {
		return e, nil, fmt.Errorf("decode %s: %w", e.Type, err)
	}

	return e, c, nil
}

func limits() wire.Limits {
	return wire.Limits{Bytes: MaxEntry, Depth: 16, Elements: MaxBatch}
}

func decodeCommand(e Entry) (Command, error) {
	switch e.Type {
	case TypeGenesis:
		return decode[Genesis](e)
	case TypeJoin:
		return decode[Join](e)
	case TypeLeave:
		return decode[Leave](e)
	case TypePlace:
		return decode[Place](e)
	case TypeAssign:
		return decode[Assign](e)
	case TypeHold:
		return decode[HoldShards](e)
	case TypeUnhold:
		return decode[Unhold](e)
	case TypeDrain:
		return decode[Drain](e)
	case TypeOpen:
		return decode[Open](e)
	case TypeCommit:
		return decode[Commit](e)
	case TypeAbort:
		return decode[Abort](e)
	case TypeOutOfSync:
		return decode[OutOfSync](e)
	case TypeFence:
		return decode[Fence](e)
	case TypeRecover:
		return decode[Recover](e)
	case TypeReassign:
		return decode[Reassign](e)
	case TypeReportLoss:
		return decode[ReportLoss](e)
	case TypeRolloutStart:
		return decode[RolloutStart](e)
	case TypeRolloutAdvance:
		return decode[RolloutAdvance](e)
	case TypeSetLevel:
		return decode[SetLevel](e)
	case TypeQuarantine:
		return decode[Quarantine](e)
	case TypeAssignMirror:
		return decode[AssignMirror](e)
	case TypeSuspend:
		return decode[Suspend](e)
	case TypeResume:
		return decode[Resume](e)
	case TypeAcceptLosses:
		return decode[AcceptLosses](e)
	}

	return nil, fmt.Errorf("command type %d: %w", uint8(e.Type), segue.ErrUnsupported)
}

func decode[C Command](e Entry) (Command, error) {
	var c C
	if err := wire.Unmarshal(e.Payload, &c, limits()); err != nil {
		return nil, err
	}

	return c, nil
}

// snapshot is the stored form of a table.
type snapshot struct {
	Format     uint8     `msgpack:"f"`
	Cluster    string    `msgpack:"c"`
	ID         ClusterID `msgpack:"i"`
	Generation uint64    `msgpack:"g"`
	Level      uint32    `msgpack:"v"`
	Index      uint64    `msgpack:"x"`
	Expect     uint8     `msgpack:"e"`
	Shards     []Shard   `msgpack:"s"`
	Members    []Member  `msgpack:"m"`
	Rollouts   []Rollout `msgpack:"r"`
	Losses     []Loss    `msgpack:"l"`

	// Quarantined is empty, and so omitted, below [LevelQuarantine], where members may not know the field.
	Quarantined []Quarantined `msgpack:"q,omitempty"`
	Voters      uint8         `msgpack:"w,omitempty"`
	Base        *Base         `msgpack:"b,omitempty"`

	Past []byte `msgpack:"p,omitempty"`
}

// A Snapshot is a table with its accompanying data.
type Snapshot struct {
	*Table

	Past []byte // event history and other metadata, encoded by cluster/internal/fsm; may be empty
}

// WriteTo writes a snapshot of the table alone. Equal tables give equal bytes.
func (t *Table) WriteTo(w io.Writer) (int64, error) { return Snapshot{Table: t}.WriteTo(w) }

// WriteTo writes t.
func (t Snapshot) WriteTo(w io.Writer) (int64, error) {
	members := slices.SortedFunc(maps.Values(t.Members), func(a, b Member) int {
		return slices.Compare(a.Node[:], b.Node[:])
	})

	s := snapshot{
		Format: 1, Cluster: t.Cluster, ID: t.ID, Generation: t.Generation, Level: t.Level, Index: t.Index, Expect: t.Expect,
		Shards: t.Shards, Members: members, Rollouts: t.Rollouts, Losses: t.Losses,
		Quarantined: t.Quarantined,
		Voters:      t.Voters,
		Past:        t.Past,
	}
	if t.Base != (Base{}) {
		s.Base = &t.Base
	}

	b, err := wire.Marshal(s)
	if err != nil {
		return 0, fmt.Errorf("encode snapshot: %w", err)
	}

	n, err := w.Write(b)
	if err != nil {
		return int64(n), fmt.Errorf("write snapshot: %w", err)
	}

	return int64(n), nil
}

// maxSnapshot is the size limit of a snapshot, in bytes. It is far above the largest possible table.
const maxSnapshot = 64 << 20

// Read reads what WriteTo wrote.
func Read(r io.Reader) (Snapshot, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxSnapshot+1))
	if err != nil {
		return Snapshot{}, fmt.Errorf("read snapshot: %w", err)
	}

	var s snapshot

	l := wire.Limits{Bytes: maxSnapshot, Depth: 16, Elements: MaxShards}
	if err := wire.Unmarshal(b, &s, l); err != nil {
		return Snapshot{}, fmt.Errorf("decode snapshot: %w", err)
	}

	if s.Format != 1 {
		return Snapshot{}, fmt.Errorf("snapshot has format %d, this release supports 1: %w", s.Format, segue.ErrUnsupported)
	}

	t := &Table{
		Cluster: s.Cluster, ID: s.ID, Generation: s.Generation, Level: s.Level, Index: s.Index, Expect: s.Expect,
		Shards: s.Shards, Members: make(map[segue.NodeID]Member, len(s.Members)), Rollouts: s.Rollouts, Losses: s.Losses,
		Quarantined: s.Quarantined,
		Voters:      s.Voters,
	}
	if s.Base != nil {
		t.Base = *s.Base
	}

	for _, m := range s.Members {
		m.Storage = StorageOf(m.Start)
		t.Members[m.Node] = m
	}

	for i := range t.Rollouts {
		t.Rollouts[i].decode()
	}

	return Snapshot{t, s.Past}, nil
}
