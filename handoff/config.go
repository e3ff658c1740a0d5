package handoff

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

// Config configures a [Driver]. A zero optional field selects the default named in its
// comment.
type Config struct {
	// Self is this incarnation of this node. Required.
	Self Peer
	// Shards is the number of shards of the cluster. Required.
	Shards uint32
	// Host runs the processes. Required.
	Host Host
	// Arbiter decides ownership. Required.
	Arbiter Arbiter
	// Dial opens an authenticated stream to a node. Required.
	Dial func(ctx context.Context, node segue.NodeID) (net.Conn, error)
	// Moment reads the clock and the lease. Required.
	Moment func() Moment

	// Limits returns the limits of a kind. Default: the defaults of the type [Limits].
	Limits func(kind string) *Limits
	// StartEmpty reports whether lost processes of a kind may restart empty. See [protocol.ReplicaConfig].
	StartEmpty func(kind string) bool
	// Retell converts a reply, which may be cached, to the caller's codec and version. See [protocol.ReplicaConfig].
	Retell func(kind string, codec Codec, want uint32, reply *Body)
	// Changed is called when a process that this node owns has a new state. See [protocol.ReplicaConfig].
	Changed func(process segue.Address, version uint64)
	// Delegated is called when a process now runs on a session's target. See [protocol.ReplicaConfig].
	Delegated func(process segue.Address)
	// Surrender is called before a shard is dropped without a handoff. See [protocol.ReplicaConfig].
	Surrender func(r *Replica, e disposal.Evidence) disposal.Proof
	// IdleTime returns how long a process has been unused. See [protocol.ReplicaConfig].
	IdleTime func(process segue.Address) time.Duration
	// Outboxes tells which messages can still be resent, so that the IDs of the others can expire. See
	// [protocol.ReplicaConfig].
	Outboxes func() *Outboxes
	// Announce records that a shard which this node last reported as empty is getting a process, so that a crash
	// of this node counts as a loss. It returns nil once Raft has recorded that. Optional.
	Announce func(ctx context.Context, shard ShardEpoch) error
	// Admit is asked for each record or chunk of an incoming shard or mirror. An error
	// aborts the session for that shard, which stays with its owner. It must not block.
	// Default: everything is admitted.
	Admit func(bytes uint64) error
	// AdmitMirrored is asked for each write that this node mirrors, except deletions. An error ends
	// the stream, so that the owner drops the mirror. It must not block, and may be nil.
	AdmitMirrored func(kind string) error

	// Storage and Journal make processes durable. The host must then encode a record for the store when the Store
	// and Whole fields of an [Effect] ask for one, and run [SaveTimer] turns. Set both or neither.
	Storage *Storage
	Journal Journal

	// Switcher lets a mirror stay until its replacement is in sync. The host must then also encode records for the
	// replacement, as the Copying and Standby fields of an [Effect] describe. If Switcher is nil, the old mirror
	// ends before the new one is copied.
	Switcher Switcher

	// Blame is called while a mirror or the target of a pairing is late or unreachable. It returns why that peer is at
	// fault, or nil to keep waiting, because the fault may be this node's. It may block. Default: the peer is always at fault.
	Blame func(ctx context.Context, peer Peer) error
	// Yielding reports whether this node is making its mirrors take over. It ends no mirror meanwhile. It must not
	// block, and may be nil.
	Yielding func() bool

	// HasRoom lets a mirror that has ended keep its copy until the shard has another, for as long as it returns true. It must not
	// block. If it is nil, the copy is dropped at once.
	HasRoom func() bool

	// Packer lets idle processes travel in blocks. Nil: each moves singly.
	Packer Packer

	// Blocked is called about once a second with the turns for which a stalled outgoing session waits.
	// The host may end them with [Driver.Abandon]. It must not block, and may be nil.
	Blocked func(turns []StuckTurn)

	// ShardsPerSession limits the shards of one session. Each commits separately. The mirrors
	// that a session creates share its stream, so larger sessions lower the cost per write.
	// Default 256.
	ShardsPerSession int
	// Window limits the bytes of sent records whose activation the target has not confirmed yet; one record is
	// always allowed. A session uses less if the pauses of moving processes grow. Default 1 MiB.
	Window int
	// LatencyBudget is the delay that an outgoing session aims not to exceed for a call. A larger
	// one moves state faster. Default [DefaultLatencyBudget].
	LatencyBudget time.Duration
	// OpenTimeout limits the time from proposing a session ([Arbiter.Open]) to its first cutover. Default 10 s.
	OpenTimeout time.Duration
	// SessionTimeout limits the time for a session to move its next shard. A shard may take ten times as long if
	// it never goes without progress for a whole SessionTimeout. Default 120 s.
	SessionTimeout time.Duration
	// Silence is the idle time after which a stream counts as lost. Default 1 s.
	Silence time.Duration
	// Resume is how long a source tries to reconnect a broken stream, while clients wait. The target waits twice
	// as long, because it may notice the break before the source does. Blame can extend both. Default 200 ms.
	Resume time.Duration
	// Soak limits how long a former owner forwards requests that still reach it to the new owner. Default 5 s.
	Soak time.Duration
	// Confirm is how long a mirror that is at fault may take to store an update before it is dropped. Default 1 s.
	Confirm time.Duration
	// Backoff is the delay before a shard is retried with the same target after an Abort. It
	// doubles, up to 8 times this value. Default 1 s.
	Backoff time.Duration
	// DiskAllowance returns the time that slow disks may currently add to a step. It extends OpenTimeout and, with a
	// Journal, Confirm. It must not block. Default: none.
	DiskAllowance func() time.Duration

	// Logger receives one record per session and shard. Default: discard.
	Logger *slog.Logger
	// Trace observes each step. Its nil functions are skipped.
	Trace Trace
}

// Trace is a set of callbacks for the steps of sessions. They must not block.
type Trace struct {
	// Turned reports a turn's duration, from dispatch to outcome, and its error code or "".
	Turned func(d time.Duration, code segue.Code)
	// Flipped reports that a process is active on the target, d after it was frozen here.
	Flipped func(d time.Duration, bytes int)
	// Paced reports that an outgoing session applied a pacing rule.
	Paced func(r Rule)
	// Ended reports that a session ended for a shard, on either side.
	Ended func(shard segue.ShardID, s Session, outcome string)
	// Session reports that an outgoing session entered the stage [Opening]. The returned
	// function, if not nil, is called for each later stage that occurs (Flipping, Committing,
	// Forwarding, Mirroring) and finally with Idle. Its failed argument is the error that
	// stopped the session, or nil.
	Session func(s Session, shards []segue.ShardID) func(next Role, done Progress, failed error)
	// Resumed reports that an outgoing session's stream continues on a new connection.
	Resumed func()
	// Mismatched reports that the copy of a mirror or target differs from that of this node, the shard's owner.
	Mismatched func()
	// Role reports that a shard's replica changed its role. Tests inject crashes here.
	Role func(shard segue.ShardID, from, to Role)
	// Came reports a received frame before it is processed. Tests inject crashes here.
	Came func(shard segue.ShardID, kind FrameKind)
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	var errs []error

	for _, f := range [...]struct {
		missing bool
		name    string
	}{
		{c.Self == Peer{}, "self"},
		{c.Shards == 0, "shards"},
		{c.Host == nil, "host"},
		{c.Arbiter == nil, "arbiter"},
		{c.Dial == nil, "dial"},
		{c.Moment == nil, "moment"},
		{c.Storage != nil && c.Journal == nil, "journal"},
	} {
		if f.missing {
			errs = append(errs, fmt.Errorf("%s is required", f.name))
		}
	}

	for _, f := range [...]struct {
		value int64
		name  string
	}{
		{int64(c.ShardsPerSession), "shards per session"},
		{int64(c.Window), "window"},
		{int64(c.LatencyBudget), "latency budget"},
		{int64(c.OpenTimeout), "open timeout"},
		{int64(c.SessionTimeout), "session timeout"},
		{int64(c.Silence), "silence"},
		{int64(c.Resume), "resume"},
		{int64(c.Soak), "soak"},
		{int64(c.Confirm), "confirm"},
		{int64(c.Backoff), "backoff"},
	} {
		if f.value < 0 {
			errs = append(errs, fmt.Errorf("%s %d is negative", f.name, f.value))
		}
	}

	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	if c.Limits == nil {
		l := Limits{}.WithDefaults()
		c.Limits = func(string) *Limits { return &l }
	}

	if c.ShardsPerSession == 0 {
		c.ShardsPerSession = 256
	}

	if c.Window == 0 {
		c.Window = 1 << 20
	}

	for _, d := range [...]struct {
		field *time.Duration
		value time.Duration
	}{
		{&c.LatencyBudget, DefaultLatencyBudget},
		{&c.OpenTimeout, 10 * time.Second},
		{&c.SessionTimeout, 120 * time.Second},
		{&c.Silence, time.Second},
		{&c.Resume, 200 * time.Millisecond},
		{&c.Soak, 5 * time.Second},
		{&c.Confirm, time.Second},
		{&c.Backoff, time.Second},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}

	if c.DiskAllowance == nil {
		c.DiskAllowance = func() time.Duration { return 0 }
	}

	if c.Yielding == nil {
		c.Yielding = func() bool { return false }
	}

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	return c
}
