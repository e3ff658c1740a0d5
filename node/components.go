package node

import (
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/keyscan"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/major"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/parking"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/pending"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/operate/api"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
	"github.com/segue-cluster/segue/node/internal/operate/dataplane"
	"github.com/segue-cluster/segue/node/internal/operate/health"
	"github.com/segue-cluster/segue/node/internal/operate/metrics"
	"github.com/segue-cluster/segue/node/internal/operate/rewrite"
	"github.com/segue-cluster/segue/node/internal/operate/shutdown"
	"github.com/segue-cluster/segue/node/internal/operate/unblock"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/operator"
	"github.com/segue-cluster/segue/node/internal/process/repack"
	"github.com/segue-cluster/segue/node/internal/process/statescan"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/process/unpark"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
	"github.com/segue-cluster/segue/node/internal/release/replay"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
	"github.com/segue-cluster/segue/node/internal/storage/coldstart"
	"github.com/segue-cluster/segue/node/internal/storage/persist"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
)

// components are the parts of a node, in the order of their construction.
type components struct {
	// Built by [New], before the cluster.
	time     *clustertime.Clock
	kinds    kind.Set
	registry *schema.Registry
	memory   *memlimit.Governor
	storage  storage
	routes   routestats.Stats

	cluster *cluster.Cluster

	// Built by [Node.assembleHost].
	metrics   *metrics.Metrics
	readiness *readiness.Latch
	lifecycle *lifecycle.State
	peers     *peer.Client
	catalogs  *peer.Catalogs
	consent   *major.Consent
	images    *image.Codec
	pending   *pending.Table
	offers    *bulk.Offers
	parked    *parking.Registry
	host      *host.Host

	// Built by [Node.assemblePlugins].
	stats    *turnstats.Stats
	replays  *replay.Runner
	operator *operator.Service
	limiter  *repack.Limiter
	packer   *repack.Packer
	checker  *statescan.Checker
	deferred *health.Deferred
	unpark   *unpark.Service

	// Built by [Node.assembleStorage].
	restorer  *persist.Restorer
	retainer  *retain.Service
	coldStart *coldstart.Guard // nil if the node has neither a store nor automatic rollouts

	// Built by [Node.assembleCalls].
	router   *router.Router
	watches  *watch.Service
	feeds    *follow.Service
	presence *presence.Service
	scanner  *keyscan.Scanner
	gateway  *gateway.Gateway

	// Built by [Node.assembleChecks].
	preflight *preflight.Checker
	compat    *preflight.Compatibility
	gates     *gates.Evaluator
	health    *health.Checker

	// Built by [Node.assembleBackground].
	backups   *backup.Service
	rewriter  *rewrite.Service
	outbox    *outbox.Service
	surveyor  *outbox.Surveyor
	probation *outbox.Probation
	messages  *outbox.Scheduler
	retries   *outbox.Dispatcher // retries timers that may have crashed a node

	// Built by [Node.assembleDataPlane].
	recall  *recall.Service
	rescuer *recall.Rescuer
	plane   *dataplane.Plane
	drainer *shutdown.Drainer

	// Built by [Node.assembleOperations].
	checkpointCheck *health.CheckpointCheck
	monitor         *health.Monitor
	unblock         *unblock.Service
	hooks           *hooks.Service
	api             *api.Backend

	// Built by [Node.assembleRollouts].
	passed   *traffic.Receiver
	guard    *preflight.AnswersGuard
	rollouts *autorollout.Driver // nil without Config.AutoRollout

	mux peer.Mux
}

// profile returns what the leader needs to know to place shards on this node.
func (n *Node) profile() ownership.Profile {
	var p ownership.Profile
	p.Parked = n.unpark.Count()
	p.LowMemory = len(n.kinds.Kinds) > 0 && n.memory.Headroom() != nil
	p.MemoryPercent = int(n.memory.Level() / 10 * 10) // rounded, because each change is sent to the leader
	n.readiness.Describe(&p)
	n.guard.Describe(&p)

	if w := n.storage.writer; w != nil {
		w.Describe(&p)
	}

	n.storage.fitness.Describe(&p)

	u := n.checker.Summary()
	p.Unencodable, p.UnencodableExample = u.Count, u.Example

	p.Zone = n.cfg.Zone
	p.Machine = n.cfg.Machine
	p.ReplacesMirrors = true
	p.Restoring = n.restorer.Latest() != 0 || n.lifecycle.Restoring.Load()

	if d := n.lifecycle.Driver(); d != nil {
		p.MayAdopt = d.MayAdopt()
	} else if n.restorer.Latest() != 0 {
		p.Unverified = true
	}

	return p
}

func newGovernor(cfg *Config) *memlimit.Governor {
	if cfg.Memory != nil {
		return memlimit.NewGovernor(memlimit.Func(cfg.Memory))
	}

	return memlimit.NewGovernor(memlimit.NewProgram())
}
