package consensus

import (
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue/internal/cluster/timeline"
)

// fsm passes entries to the machine and remembers the configuration of the
// cluster as of the last one. Raft's own GetConfiguration does not tell the
// index of the configuration, without which it cannot be changed safely.
type fsm struct {
	machine      Machine
	commitSignal changeSignal // signals a commit, or that a follower has entries beyond its commit index

	timelineSignal changeSignal

	mu          sync.Mutex // guards the fields below
	servers     []raft.Server
	known       []Server // servers, parsed
	parseErr    error
	configIndex uint64 // 0: none is known
	last        Position
	done        uint64 // index up to which the machine has finished applying
	timeline    timeline.Timeline
}

var (
	_ raft.FSM                = (*fsm)(nil)
	_ raft.ConfigurationStore = (*fsm)(nil)
)

// Apply is called by raft.
func (f *fsm) Apply(l *raft.Log) any {
	previous := f.reached(Position{Term: l.Term, Index: l.Index})
	f.commitSignal.broadcast()

	defer f.markApplied(l.Index)
	defer f.extendTimeline(l, previous.Index)

	return f.machine.Apply(l.Index, l.AppendedAt, l.Data)
}

// markApplied records that the machine has finished applying all entries up to index.
func (f *fsm) markApplied(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.done = max(f.done, index)
}

func (f *fsm) reached(p Position) (previous Position) {
	f.mu.Lock()
	defer f.mu.Unlock()

	previous, f.last = f.last, p

	return previous
}

// StoreConfiguration is called by raft for every committed configuration, in
// the order of the log.
func (f *fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	f.remember(index, c)
	f.markApplied(index)
	f.commitSignal.broadcast()
}

func (f *fsm) remember(index uint64, c raft.Configuration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.servers, f.configIndex = slices.Clone(c.Servers), index
	f.known, f.parseErr = parse(c.Servers)
}

func (f *fsm) configuration() ([]raft.Server, uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.servers, f.configIndex // never changed in place
}

// Snapshot is called by raft.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	w, err := f.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}

	return state{w}, nil
}

// Restore is called by raft.
func (f *fsm) Restore(r io.ReadCloser) error {
	if err := f.machine.Restore(r); err != nil {
		return fmt.Errorf("restore: %w", err)
	}

	if meta, ok := metaOf(r); ok {
		f.reached(Position{Term: meta.Term, Index: meta.Index})
		f.StoreConfiguration(meta.ConfigurationIndex, meta.Configuration)
	}

	return nil
}

// state is a snapshot of the machine.
type state struct{ w io.WriterTo }

// Persist is called by raft, which cancels the sink after an error.
func (s state) Persist(sink raft.SnapshotSink) error {
	if _, err := s.w.WriteTo(sink); err != nil {
		return fmt.Errorf("write the snapshot: %w", err)
	}

	return sink.Close()
}

// Release is called by raft.
func (state) Release() {}
