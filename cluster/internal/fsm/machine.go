package fsm

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Hooks connect a [Machine] to its node. All are optional, and none may call the machine.
type Hooks struct {
	// Fatal reports that the node cannot follow the log.
	Fatal func(error)
	// Applied is called after each entry, with the time at which the leader appended it, and after a snapshot is
	// restored, with the zero time.
	Applied func(t *ownership.Table, at time.Time)
	// CheckRestore may reject a snapshot before it replaces the table.
	CheckRestore func(t, next *ownership.Table) error
}

// A Machine is a node's copy of the replicated state. It is safe for concurrent use.
type Machine struct {
	hooks Hooks

	stopped chan struct{} // closed by Stop
	once    sync.Once

	// usage maps each shard to its [Usage]. If gap is true, older records may be missing.
	usage  syncmap.Map
	gap    atomic.Bool
	shards atomic.Int64 // number of shards in the table

	mirrors     atomic.Pointer[formerMirrors]
	routes      atomic.Pointer[[]atomic.Pointer[Route]]
	quarantined atomic.Pointer[map[segue.Address]Route] // routes to quarantined processes; nil if there are none

	mu      sync.RWMutex // guards the fields below
	table   *ownership.Table
	events  history.Log
	losses  lossLedger
	former  formerStorage
	lineage map[segue.ShardID]Lineage
	broken  error         // set once an entry could not be decoded
	changed chan struct{} // closed at the next entry

	switches mirrorSwitches

	queueMu sync.Mutex // guards the fields below
	queue   []Update   // undelivered updates; grows only while Deliver's callback runs
	ready   chan struct{}
}

// New returns a machine with an empty table.
func New(hooks Hooks) *Machine {
	if hooks.Fatal == nil {
		hooks.Fatal = func(error) {}
	}

	m := &Machine{
		hooks: hooks, table: ownership.New(), lineage: map[segue.ShardID]Lineage{}, switches: mirrorSwitches{},
		changed: make(chan struct{}), ready: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	m.mirrors.Store(&formerMirrors{})

	return m
}

// Table returns the table without locking. While Raft runs, use [Machine.View].
func (m *Machine) Table() *ownership.Table { return m.table }

// Err returns why an entry could not be decoded, or nil. Raft must not be running.
func (m *Machine) Err() error { return m.broken }

// Outcome is what Apply returns to the proposer.
type Outcome struct {
	Result ownership.Result
	Err    error
}

// Apply implements consensus.Machine.
func (m *Machine) Apply(index uint64, at time.Time, data []byte) any {
	entry, cmd, err := ownership.Decode(data)
	if err != nil {
		err = fmt.Errorf("entry %d: %w", index, err)
		m.mu.Lock()
		m.broken = err
		m.mu.Unlock()

		// Stop the node but keep its log, so that it can restart with a release that understands the entry.
		m.hooks.Fatal(fmt.Errorf("this release cannot apply the cluster's log: %w", err))

		return Outcome{Err: err}
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.broken != nil {
		return Outcome{Err: m.broken}
	}

	if join, ok := cmd.(ownership.Join); ok {
		m.former = m.former.before(&join, m.table)
	}

	var left uint64
	if leave, ok := cmd.(ownership.Leave); ok {
		left = m.table.Members[leave.Node].Start
	}

	m.switches.begin(m.table, entry.Proposer, cmd)

	reading := history.Read(m.table, cmd)
	result := m.losses.apply(m.table, index, cmd)

	if len(result.Members) == 0 {
		left = 0
	}

	if e, ok := reading.Event(m.table, entry.Proposer, cmd, &result); ok {
		e.Time = at.Round(0) // strip the monotonic clock reading, which only the leader has
		m.events.Add(e)
	}

	m.recordUsage(cmd, &result)
	m.recordMirrors(cmd, &result)
	m.switches.prune(m.table, cmd)
	m.recordLineage(cmd, &result)
	m.publish(index, at, cmd.Type(), &result, left)

	return Outcome{Result: result}
}

// View calls f with the table, which f must only read and must not keep.
func (m *Machine) View(f func(t *ownership.Table)) {
	m.mu.RLock()
	defer m.mu.RUnlock()

	f(m.table)
}

// Events returns the events after an index, see [history.Log.Since].
func (m *Machine) Events(index uint64, limit int) (events []history.Event, from uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()

	return m.events.Since(index, limit)
}

// Changed returns a channel that is closed at the next entry.
func (m *Machine) Changed() <-chan struct{} {
	m.mu.RLock()
	defer m.mu.RUnlock()

	return m.changed
}

// Stop signals that no further entry will be applied.
func (m *Machine) Stop() { m.once.Do(func() { close(m.stopped) }) }

// Stopped reports whether Stop was called.
func (m *Machine) Stopped() bool {
	select {
	case <-m.stopped:
		return true
	default:
		return false
	}
}

// Until waits until done is true of the table, or the machine stops.
func (m *Machine) Until(ctx context.Context, done func(t *ownership.Table) bool) error {
	for {
		changed := m.Changed()
		ok := false
		m.View(func(t *ownership.Table) { ok = done(t) })

		if ok {
			return nil
		}

		select {
		case <-changed:
		case <-m.stopped:
			return segue.ErrStopping
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
