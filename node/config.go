package node

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/text/remedy"
	"github.com/segue-cluster/segue/store"
)

// Defaults of [Config].
const (
	DefaultBind           = "127.0.0.1:7946"
	DefaultCallTimeout    = 30 * time.Second
	DefaultHandoffTimeout = 120 * time.Second
	DefaultDrainTimeout   = 5 * time.Minute
	DefaultLatencyBudget  = handoff.DefaultLatencyBudget
)

// unixPrefix marks an address as the path of a unix socket.
const unixPrefix = "unix://"

// Config configures a [Node]. [Main] builds it for most programs. Others take it from [LoadConfig], which reads flags
// and variables, and add the fields that define the service:
//
//	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
//	...
//	cfg.App, cfg.Release, cfg.Kinds = "shop", node.BuildRelease(), kinds
//
// The fields are grouped by task. The zero value of an optional field selects the default
// named in its comment. Addresses are "host:port"; port 0 picks a free port.
type Config struct {
	// # Define the service
	//
	// App is the application's name, and Release the semantic version of this binary, such as
	// [BuildRelease]. Required.
	App, Release string
	// Kinds are the kinds of process that the node hosts. A node without kinds only votes.
	Kinds []Kind
	// StateLock is the content of state.lock, embedded in the program. The node refuses to
	// start if Kinds do not match it; see package
	// [github.com/segue-cluster/segue/internal/schema/lock]. Default: no check.
	StateLock string
	// ChangedRoutes gives a reason for each route, RPC method or live endpoint that this release removes, or makes reject more
	// requests, so that the gate "errors" lets it. Keys are names as in "segue rollout status", such as "POST /login". As with
	// [Changed], an entry has no effect between two releases that both have it. Default: none.
	ChangedRoutes map[string]string

	// # Join a cluster
	//
	// CookieFile is the path of the cluster's shared secret. It or Cookie is required.
	CookieFile string
	// Cookie is the secret itself. Unlike CookieFile, it cannot be rotated while the node runs.
	Cookie string
	// Bind is the gossip address, UDP and TCP. Default: [DefaultBind].
	Bind string
	// Join lists the gossip addresses of seed nodes; the port defaults to that of
	// [DefaultBind]. Names are re-resolved periodically.
	Join []string
	// Expect is the number of nodes, 1, 3 or 5, that form a new cluster. Start at least that
	// many with the same value. The cluster forms only after every seed has answered with the same
	// cookie or refused the connection. Default: 1 without Join; otherwise 0, which only joins.
	Expect int
	// DataDir holds the Raft log, the embedded store, checkpoints, retained copies and, by default,
	// the cluster's own backups. It is required unless all kinds are in a shared Store or the node is Volatile; without it, every
	// start is a new node. Default, only for a Config from [LoadConfig]: a numbered directory for the cluster in
	// $STATE_DIRECTORY, or else in $XDG_STATE_HOME/segue or ~/.local/state/segue.
	DataDir string

	// # Serve operators and clients
	//
	// Ops serves health probes and metrics, Gateway the HTTP/JSON call gateway, and Admin
	// the admin API and dashboard. Admin may also be unix:///path. Default: not served.
	Ops, Gateway, Admin string
	// AdminToken and GatewayToken are the bearer tokens that clients must send. Each
	// is required unless its address is on loopback or a unix socket. Without a token, a loopback
	// address serves only this user and root. During a rotation, these and AdminReadToken may
	// hold two tokens, one on each line.
	AdminToken, GatewayToken string
	// GatewayNoToken opens Gateway to everyone who can reach it. It excludes GatewayToken.
	GatewayNoToken bool
	// AdminReadToken is a second token for Admin, which can neither change the cluster nor read
	// process state. It requires AdminToken. Default: none.
	AdminReadToken string
	// TLS configures HTTPS on Admin (unless it is a unix socket) and Gateway. Traffic between
	// nodes always uses certificates derived from the cookie. Default: plain HTTP.
	TLS *tls.Config
	// GatewayKindTokens maps further tokens for Gateway to the only kinds that each may reach. It
	// requires GatewayToken. Default: none.
	GatewayKindTokens map[string][]string
	// GatewayMaxBody limits the JSON body of a gateway call, in bytes. Default: 1 MiB; at most 8 MiB.
	GatewayMaxBody int64
	// GatewayOrigins lists the origins, such as "https://app.example.com", whose pages may use the
	// gateway (CORS). "*" allows all. Default: no cross-origin requests.
	GatewayOrigins []string

	// # Protect state
	//
	// Volatile turns off the defaults that protect state: Mirrors, Durability, Checkpoint, Backups, AutoRollout and its gates
	// "answers" and "resources", the default DataDir, and three Voters. Each can still be set. Without them, a crash loses state.
	Volatile bool
	// Mirrors applies to kinds that lack the option [Mirrors] and are not in a shared store: 1 or [NoMirrors]. Default: 1.
	// If it is 1 and all kinds are then mirrored, empty shards have mirrors too, which protects their first write.
	Mirrors int
	// Durability applies to kinds without the option [Durable]. Default: [DurabilitySync].
	Durability Durability
	// AsyncBound is the time span of acknowledged writes that a crash may lose with
	// [DurabilityAsync]. Default [DefaultAsyncBound].
	AsyncBound time.Duration
	// Checkpoint makes a stopping node write the state that is not durable to DataDir if no node is left to take
	// it; the next start restores it. If other hosts remain and the drain fails, a checkpoint
	// is written even without this setting. Default: on.
	Checkpoint bool
	// Backups configures the backups that the cluster takes by itself.
	Backups BackupPolicy
	// Store holds durable state. The caller closes it after the node has stopped. Default: an
	// embedded store in DataDir.
	Store store.Store
	// RequireSharedStore keeps the node unready unless Store is a shared one, such as PostgreSQL. Set it where DataDir
	// is deleted with the node. It has no effect on a node without kinds, or if [DurabilityOff] leaves no kind durable.
	RequireSharedStore bool
	// EphemeralDataDir declares that DataDir is deleted with the node's pod or container. Once the node is fenced, its
	// shards then resume from any other copy instead of waiting for it, and at a stop it prefers any host to its own disk.
	EphemeralDataDir bool

	// # Deploy a release
	//
	// AutoRollout makes a deployment of this release a staged rollout. A node that joins while
	// another release owns the shards stays unready until the rollout lets it become ready. Default: on.
	AutoRollout bool
	// NoAutoRollout turns that default off, so that a rollout begins only with "segue rollout start".
	NoAutoRollout bool
	// Rollout configures AutoRollout.
	Rollout RolloutPolicy
	// ConfigRevision identifies the configuration with which Release is deployed. It must be the same on
	// all nodes of a deployment. The node then runs as release "RELEASE+cfg.REVISION", so that a change
	// of configuration is rolled out like a new version. Any text will do. Default: none.
	ConfigRevision string
	// GateCredentialsFile holds credentials for the URL gates of any rollout. Each line is a URL
	// prefix followed by "bearer TOKEN", "basic USER:PASSWORD" or "header NAME VALUE". It is read
	// for each request. Default: none.
	GateCredentialsFile string
	// RolloutHooks run during any rollout to this release. Default: none.
	RolloutHooks RolloutHooks
	// Takeover is the path of a unix socket through which a new node inherits the Ops, Gateway and Admin listeners
	// from an older node on the same machine, and then joins that node's cluster. Default:
	// listeners are not inherited.
	Takeover string

	// # Monitor
	//
	// Logger receives the log, from one goroutine at a time. The node waits at most 250 ms for its
	// handler, and then queues or drops records. Maps, pointers and other mutable values arrive as
	// snapshots that format as the original did, in text and in JSON. Default: discard.
	Logger *slog.Logger
	// Webhook is a URL that receives a [github.com/segue-cluster/segue/admin.Notification] for each
	// rollback, loss and failed hook in the cluster, from one of the nodes that set it.
	// WebhookTokenFile holds a bearer token, or USER:PASSWORD, for it. Default: none.
	Webhook, WebhookTokenFile string
	// Tracer creates spans for the turns of traced calls and, unless Trace.Session is set, for this node's
	// handoffs. Default: none.
	Tracer Tracer
	// Trace is called at each step of a handoff.
	Trace handoff.Trace
	// NotifySocket is systemd's socket for readiness and stop notifications. [LoadConfig]
	// reads it from NOTIFY_SOCKET. Default: no notifications.
	NotifySocket string

	// # Name and reach a node
	//
	// Name is the host part of the node's name. Default: the advertised address of Bind,
	// with the machine's host name in place of a wildcard.
	Name string
	// Zone and Machine name the node's failure domains. Mirrors and voters are spread over
	// zones, then over machines. Default: no zone, and the machine's boot ID if known.
	Zone, Machine string
	// Advertise is the "host" or "host:port" at which peers reach Bind, for example through
	// mapped ports. They reach Data at the same host. Default: Bind.
	Advertise string
	// Data is the TLS address for Raft, calls and handoffs. Default: Bind, port + 1.
	Data string
	// AdvertiseDataPort is the port at which peers reach Data. Default: the advertised gossip port + 1 if Data
	// uses the port of Bind + 1, and otherwise the port of Data.
	AdvertiseDataPort int

	// # Form a cluster
	//
	// Cluster is the name of the cluster. Default: App.
	Cluster string
	// Voters is the desired number of Raft voters: 1, 3 or 5. The most recently joined node
	// that sets it decides. Default: the number of nodes that formed the cluster, but at least three if there are as many.
	Voters int
	// Shards is the number of shards of a new cluster. Default: [cluster.DefaultShards].
	Shards uint32
	// FormAgain is the number of nodes, 3 or 5, that form an empty cluster whenever no node of an earlier one is left.
	// Join must resolve to all nodes that exist, running or not, as a headless Service of Kubernetes does, and may be
	// cached for 30 s. The cluster forms only if all of them respond and are new, even if Expect is set too.
	// Default: 0, which leaves formation to Expect.
	FormAgain int
	// IgnoreSilentSeeds allows forming a cluster although an attempt to contact a seed got
	// no response. If a cluster is running behind that seed, there will be two.
	IgnoreSilentSeeds bool
	// IgnoreForeignSeeds allows forming a cluster although a seed responded with a different
	// cookie or cluster name. The new cluster gets none of the state that the seed's cluster has in memory.
	IgnoreForeignSeeds bool

	// # Stop nodes and move state
	//
	// DrainTimeout limits the handoff of state and the wait for open requests at shutdown. Default: [DefaultDrainTimeout].
	DrainTimeout time.Duration
	// SuccessorWait is how long a stopping node keeps serving and accepting joins if no node can take its state. It is
	// part of DrainTimeout, and does not apply if all state is in a shared store. Set it where DataDir is deleted
	// with the node. Default: no wait.
	SuccessorWait time.Duration
	// HandoffTimeout limits the time that a handoff session may take for its next shard; it is
	// ten times as long while data keeps arriving. Default: [DefaultHandoffTimeout], at most
	// half of DrainTimeout.
	HandoffTimeout time.Duration
	// LatencyBudget is the delay that this node's outgoing handoffs aim not to exceed for a call,
	// in rollouts, drains and rebalancing alike. A larger one moves state faster. Default:
	// [DefaultLatencyBudget].
	LatencyBudget time.Duration
	// BalanceAfter is how long a node must have been a member before it receives shards by
	// rebalancing. Default: [cluster.DefaultBalanceAfter].
	BalanceAfter time.Duration

	// # Handle failed nodes
	//
	// FailoverAfter is how long this node may be unresponsive before its mirrors take over, from 2s to FenceAfter.
	// A value below the default takes effect once all voters have one. Default: [cluster.DefaultLease].
	FailoverAfter time.Duration
	// FenceAfter is how long the cluster waits for an unresponsive node, which may hold the
	// only copy of its processes, before reassigning its shards. Default: [cluster.DefaultFenceAfter],
	// or only until its lease expires if all its state is in a shared store.
	FenceAfter time.Duration
	// FenceEarly fences an unresponsive node as soon as its lease expires if all its state is in a shared store,
	// even though FenceAfter is set. Default: false.
	FenceEarly bool

	// # Limit time, memory and CPU
	//
	// CallTimeout limits calls that have no deadline. Default: [DefaultCallTimeout].
	CallTimeout time.Duration
	// PassivateAfter is the idle time after which a durable process leaves memory, until its next
	// message or timer. Default: only once the node uses half of its memory limit.
	PassivateAfter time.Duration
	// PackIdle encodes idle states even without memory pressure, which makes a node with many
	// processes smaller and its moves faster. [KeepDecoded] describes what a handler can notice.
	PackIdle bool
	// NoCPUAdmission starts every turn at once, however long the queue for processors is. Handlers that
	// compute can then cost the node its lease.
	NoCPUAdmission bool
	// Memory returns the bytes that this node uses and its limit, 0 for no limit. From
	// 50% of the limit the node packs idle states, and from 75% it refuses more and more work
	// with [segue.ErrMemoryLimit]; see docs/reference/memory.md. It is called concurrently and
	// often, for up to every turn and incoming record, and must not block or call the
	// node. Set it where several nodes share one program. Default: the program's usage
	// against GOMEMLIMIT or its cgroup limit, whichever is closer.
	Memory func() (used, limit uint64)

	// # Simulate in tests
	//
	// Network opens all sockets. Tests set it and Clock to run in-memory clusters under
	// testing/synctest. Such a node does not delay turns for lack of CPU. Default: the operating system's network.
	//
	// Unsupported: package seguetest sets it.
	Network gossip.Network
	// Clock is the time source of leases and timers, in nanoseconds. It must be monotonic and
	// advance while the machine is suspended. Default: the operating system's boot clock.
	Clock func() int64
	// WallClock is this machine's time of day. Tests set it to simulate clock skew. Default: [time.Now].
	WallClock func() time.Time

	// again reads the settings of the [LoadConfig] call that made this Config, for a reload. It is nil for any other Config.
	again func() (Config, error)
	// loaded is the result of that call, without the program's changes.
	loaded *Config

	rehearsalOnly string         // the release name of a node that only rehearses a backup
	level         *slog.LevelVar // the level of Logger
	loadedLog     loadedLog
	certificate   *certificate // the certificate behind TLS; may be nil

	adminTokenFlag  bool // a command-line flag named the file of AdminToken or AdminReadToken
	defaultShards   bool // LoadConfig found no shards setting and filled in the default
	fenceAfterUnset bool // LoadConfig found no fence-after and filled in the default

	production   bool // --production
	noCheckpoint bool // --checkpoint=false
	noResources  bool // --rollout-resources=false

	stateHome string // holds the default data directories; "" if the node has none

	rebuiltAs string // the release that the cluster has named for this build

	helmRelease string // "NAMESPACE/RELEASE" if the Helm chart runs the node

	legacyCluster string // Cluster as Segue 0.1.0 read it from YAML (007 as 7), if that differs
}

func (c Config) withDefaults() Config {
	c = c.inRehearsal().inDevelopment().protected()
	c.FenceEarly = c.FenceEarly || c.FenceAfter == 0 || (c.fenceAfterUnset && c.FenceAfter == cluster.DefaultFenceAfter)

	for _, s := range [...]struct {
		field *string
		value string
	}{
		{&c.Cluster, c.App},
		{&c.Bind, DefaultBind},
		{&c.Data, nextPort(c.Bind)},
	} {
		if *s.field == "" {
			*s.field = s.value
		}
	}

	if c.Data == "" {
		c.Data = nextPort(c.Bind)
	}

	c.Join = slices.Clone(c.Join)
	for i, seed := range c.Join {
		c.Join[i] = withGossipPort(seed)
	}

	if c.Expect == 0 && len(c.Join) == 0 {
		c.Expect = 1
	}

	for _, d := range [...]struct {
		field *time.Duration
		value time.Duration
	}{
		{&c.FailoverAfter, cluster.DefaultLease},
		{&c.FenceAfter, cluster.DefaultFenceAfter},
		{&c.BalanceAfter, cluster.DefaultBalanceAfter},
		{&c.CallTimeout, DefaultCallTimeout},
		{&c.DrainTimeout, DefaultDrainTimeout},
		{&c.LatencyBudget, DefaultLatencyBudget},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}

	if c.HandoffTimeout == 0 {
		c.HandoffTimeout = min(DefaultHandoffTimeout, c.DrainTimeout/2)
	}

	if c.WallClock == nil {
		c.WallClock = time.Now
	}

	if c.Clock == nil {
		c.Clock = clock.Boot()
	}

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	return c
}

// terms returns the terms in which the node gives advice to operators.
func (c Config) terms() remedy.Terms { return remedy.OfChart(c.helmRelease, c.Cluster) }

// registryOf collects the schemas of all states, messages and replies.
func registryOf(kinds []Kind) (*schema.Registry, error) {
	r, err := schema.NewRegistry(schemasOf(kinds)...)
	if err != nil {
		return nil, fmt.Errorf("kinds: %w", err)
	}

	return r, nil
}

// nextPort returns addr with its port incremented; port 0 stays 0.
func nextPort(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return ""
	}

	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || n == 1<<16-1 {
		return net.JoinHostPort(host, "0")
	}

	return net.JoinHostPort(host, strconv.FormatUint(n+1, 10))
}
