package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/segue-cluster/segue"
)

// Defaults of [Timing] and [Compaction].
const (
	// DefaultHeartbeat makes an unplanned leader outage last 1 to 2.6 s.
	DefaultHeartbeat = time.Second

	// DefaultSnapshotEntries and the next two let a joining node receive a snapshot and the
	// entries after it, instead of the whole log.
	DefaultSnapshotEntries  = 512
	DefaultSnapshotInterval = 2 * time.Second
	DefaultTrailingEntries  = 512
)

// MaxProposal is the longest entry that may be proposed, in bytes. Longer ones
// would delay heartbeats.
const MaxProposal = 256 << 10

// Timing holds Raft's timeouts. A zero field selects its default. Nodes may use different values, but a leader's
// heartbeats can be a fifth of its own Heartbeat apart, which must be well within every follower's Heartbeat. A node's
// --failover-after raises Heartbeat by up to half.
type Timing struct {
	// Heartbeat is how long a follower waits for the leader before it starts
	// an election. At least 5 ms. Default [DefaultHeartbeat].
	Heartbeat time.Duration

	// Election is how long a candidate waits before it starts another
	// election. At least Heartbeat, the default.
	Election time.Duration

	// LeaderLease is how long a leader keeps its role without contact to a majority. During that time it can still
	// remove a dead voter, if the live ones are a majority of the rest. It must be between 5 ms and Heartbeat.
	// Default: Heartbeat.
	LeaderLease time.Duration
}

// Compaction controls when the log is replaced by a snapshot. A zero field selects its
// default.
type Compaction struct {
	// Entries is how many entries the log grows by before a snapshot is taken.
	// Default [DefaultSnapshotEntries].
	Entries uint64

	// Interval is how often the count is checked, randomized to between one and two times this
	// value. At least 5 ms. Default [DefaultSnapshotInterval].
	Interval time.Duration

	// Trailing is how many entries stay in the log after a snapshot, for peers
	// that are behind. Default [DefaultTrailingEntries].
	Trailing uint64
}

// A Machine is the replicated state machine. Raft calls its methods sequentially on one
// goroutine, in log order. They must not block or call the [Raft]. The result of Snapshot is
// used concurrently on another goroutine.
type Machine interface {
	// Apply executes the command at that index, and returns the result that Propose returns on
	// the proposer's node. It must depend only on its arguments and the machine's state. It
	// may retain data but must not modify it. The time is when the leader appended the entry,
	// or zero if unknown.
	Apply(index uint64, at time.Time, data []byte) any

	// Snapshot captures the state and returns immediately. The result writes that state at
	// most once, and must not reflect later changes.
	Snapshot() (io.WriterTo, error)

	// Restore replaces the state with the one read from r. After an error, the old state must
	// remain.
	Restore(r io.Reader) error
}

// Config holds the parameters of a [Raft].
type Config struct {
	// Store holds the log and the node's ID. It serves one Raft, which does not close it.
	// Required.
	Store *Store

	// Machine is the replicated state machine. Required.
	Machine Machine

	// Dial connects to a peer and verifies that it is that node of this
	// cluster. Raft's traffic is neither encrypted nor authenticated
	// otherwise. It must respect ctx. Required.
	Dial func(ctx context.Context, id segue.NodeID) (net.Conn, error)

	// Listener returns connections of verified peers. It must not be blocked
	// by a peer that does not finish its handshake, and should probe idle
	// connections. Run closes it. Required.
	Listener net.Listener

	Timing     Timing
	Compaction Compaction

	// Logger also receives the Raft library's records, with those up to Info level and
	// repetitions logged at Debug. Default: discard.
	Logger *slog.Logger

	// OnFatal is called once if the store fails, on any goroutine, with an
	// error that matches [ErrDisk], [ErrStalled] or [ErrDamaged]. The process
	// should exit. It must not block and must not call the Raft. Required.
	OnFatal func(error)

	// HoldsState reports whether the end of this process could lose state. While it does, a running node waits for
	// a stalled disk beyond [LongStallLimit]. It must not block. Optional.
	HoldsState func() bool

	// DiskAllowance returns the time that slow disks may currently add to a commit. It must not block. Default: none.
	DiskAllowance func() time.Duration

	// ProbeDisk returns the result of [Store.Probe] on another voter. A leader that waits for its disk calls it to find
	// a faster successor. It must respect ctx. By default, all other disks count as fast.
	ProbeDisk func(ctx context.Context, id segue.NodeID) (time.Duration, error)
}

// Validate reports all problems of c, joined with [errors.Join].
func (c Config) Validate() error {
	var errs []error
	if c.Store == nil {
		errs = append(errs, errors.New("store is required"))
	}

	if c.Machine == nil {
		errs = append(errs, errors.New("machine is required"))
	}

	if c.Dial == nil {
		errs = append(errs, errors.New("dial is required"))
	}

	if c.Listener == nil {
		errs = append(errs, errors.New("listener is required"))
	}

	if c.OnFatal == nil {
		errs = append(errs, errors.New("on fatal is required"))
	}

	t := c.withDefaults().Timing
	for _, d := range []struct {
		name     string
		value    time.Duration
		min, max time.Duration
	}{
		{"heartbeat", t.Heartbeat, 5 * time.Millisecond, time.Hour},
		{"election", t.Election, t.Heartbeat, time.Hour},
		{"leader lease", t.LeaderLease, 5 * time.Millisecond, t.Heartbeat},
		{"snapshot interval", c.withDefaults().Compaction.Interval, 5 * time.Millisecond, 24 * time.Hour},
	} {
		if d.value < d.min || d.value > d.max {
			errs = append(errs, fmt.Errorf("%s is %v, want %v to %v", d.name, d.value, d.min, d.max))
		}
	}

	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	defaultTo(&c.Timing.Heartbeat, DefaultHeartbeat)
	defaultTo(&c.Timing.Election, c.Timing.Heartbeat)
	defaultTo(&c.Timing.LeaderLease, c.Timing.Heartbeat)
	defaultTo(&c.Compaction.Entries, DefaultSnapshotEntries)
	defaultTo(&c.Compaction.Interval, DefaultSnapshotInterval)
	defaultTo(&c.Compaction.Trailing, DefaultTrailingEntries)

	if c.DiskAllowance == nil {
		c.DiskAllowance = func() time.Duration { return 0 }
	}

	if c.ProbeDisk == nil {
		c.ProbeDisk = func(context.Context, segue.NodeID) (time.Duration, error) { return 0, nil }
	}

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	return c
}

func defaultTo[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}
