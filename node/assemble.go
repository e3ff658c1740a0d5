package node

import (
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/keyscan"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/major"
	"github.com/segue-cluster/segue/node/internal/core/parking"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/pending"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/operate/dataplane"
	"github.com/segue-cluster/segue/node/internal/operate/health"
	"github.com/segue-cluster/segue/node/internal/operate/metrics"
	"github.com/segue-cluster/segue/node/internal/operate/shutdown"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/operator"
	"github.com/segue-cluster/segue/node/internal/process/repack"
	"github.com/segue-cluster/segue/node/internal/process/statescan"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/process/unpark"
	"github.com/segue-cluster/segue/node/internal/release/replay"
	"github.com/segue-cluster/segue/node/internal/storage/coldstart"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
	"github.com/segue-cluster/segue/node/internal/storage/persist"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
)

// assemble builds each component once, from components that exist already. [Node.connect] then closes the cycles.
// The cluster exists, but does not run yet.
func (n *Node) assemble(dir *checkpoint.Dir, target store.Store) {
	n.assembleHost()
	n.assemblePlugins()
	n.assembleStorage(dir, target)
	n.assembleCalls()
	n.assembleChecks()
	n.assembleBackground()
	n.assembleDataPlane()
	n.assembleOperations()
	n.assembleRollouts()
	n.connect()
}

// assembleHost builds the parts that most components share, and the host.
func (n *Node) assembleHost() {
	n.metrics = metrics.New()
	n.readiness = readiness.NewLatch(n.cfg.Release, n.log)
	n.lifecycle = &lifecycle.State{
		Cluster: n.cluster,
		Clock:   n.cfg.Clock,
		Time:    n.time.Instant,
		Started: make(chan struct{}),
		Stopped: make(chan struct{}),
	}
	n.peers = &peer.Client{Name: n.name, Cluster: n.cluster, Registry: n.registry}
	n.catalogs = peer.NewCatalogs(n.catalog(), n.peers)
	n.consent = &major.Consent{Cluster: n.cluster, Release: n.cfg.Release}
	n.images = &image.Codec{
		Kinds:       n.kinds.ImageKinds(),
		Now:         n.cfg.Clock,
		Time:        n.time.Instant,
		Log:         n.log,
		TrimResidue: n.peers.TrimResidue,
		PatchBudget: image.PatchBudget(n.memory.Usage().Limit),
		Consent:     n.consent,
	}
	n.pending = pending.NewTable()
	n.offers = &bulk.Offers{}
	n.parked = &parking.Registry{}
	n.host = host.New(host.Config{
		Kinds:    n.kinds,
		Registry: n.registry,
		Images:   n.images,
		Pending:  n.pending,
		Offers:   n.offers,
		Parked:   n.parked,
		Clock:    n.cfg.Clock,
		Log:      n.log,

		MirrorEmpty: n.cfg.mirrorsEmptyShards(),
	})

	if n.cfg.rehearsalOnly != "" {
		n.withholdAllKinds()
	}
}

// assemblePlugins builds the components that extend the host.
func (n *Node) assemblePlugins() {
	n.stats = turnstats.New(n.host, n.kinds, n.cluster.Shards, n.cfg.Clock, n.log)
	n.replays = replay.NewRunner(n.host, n.kinds, n.images)
	n.operator = &operator.Service{
		Kinds:  n.kinds.Kinds,
		Images: n.images,
		Offers: n.offers,
		Driver: n.host.Driver,
		Fetch:  n.peers.FetchInTurn,
		Memory: n.memory.Requests,
	}
	n.limiter = repack.NewLimiter(n.memory, n.kinds.Kinds)
	n.packer = &repack.Packer{Host: n.host, Memory: n.memory, Eager: n.cfg.PackIdle, Started: n.lifecycle.Started}
	n.checker = &statescan.Checker{Host: n.host, Log: n.log, Started: n.lifecycle.Started}
	n.deferred = &health.Deferred{StillDue: n.host.StillDue}
	n.unpark = &unpark.Service{
		Cluster:   n.cluster,
		Parked:    n.parked,
		Schemas:   n.registry,
		Manifests: n.peers.ManifestsOf,
		Processes: n.lifecycle.Count,
		Decoded:   n.host.Decoded,
		Started:   n.lifecycle.Started,
		Log:       n.log,
	}
}

// assembleStorage builds the components that keep state on disk. The target is nil if no kind is durable.
func (n *Node) assembleStorage(dir *checkpoint.Dir, target store.Store) {
	n.restorer = &persist.Restorer{
		Dir:     dir,
		Cluster: n.cluster,
		Host:    n.host,
		Images:  n.images,
		Log:     n.log,
		Started: n.lifecycle.Started,
	}
	n.retainer = retain.New(retain.Config{
		Cluster:     n.cluster,
		Host:        n.host,
		Images:      n.images,
		Lifecycle:   n.lifecycle,
		Peers:       n.peers,
		Checkpoints: dir,
		DataDir:     n.cfg.DataDir,
		Log:         n.log,
		Synced:      n.storage.synced,
		Failing:     &n.failing,
	})
	n.storage.fitness = durable.Fitness{Cluster: n.cluster, Peers: &n.storage.peers}
	n.storage.peers.Introduced(n.cluster.ID(), n.introducePolicy(map[string][]byte{}))

	if target != nil {
		n.assembleWriter(target)
	}

	// A release that is deployed while no other node runs must be able to read the store, and must first run the
	// before_move hook of an automatic rollout.
	if target != nil || n.drivesRollouts() {
		n.coldStart = coldstart.New(coldstart.Config{
			Release:   n.cfg.Release,
			Cluster:   n.cluster,
			Manifest:  n.host.Manifest(),
			Kinds:     n.kinds.Kinds,
			Images:    n.images,
			Lifecycle: n.lifecycle,
			Readiness: n.readiness,
			Store:     n.storage.writer,
			Log:       n.log,
		})
	}
}

// assembleWriter builds the components that only a node with a store has.
func (n *Node) assembleWriter(target store.Store) {
	if volume, ok := target.(durable.Volume); ok {
		n.storage.reserve = durable.Reserve{Volume: volume, Policy: n.storage.policy, Log: n.log}
	}

	n.storage.writer = durable.NewWriter(durable.Config{
		Store:      target,
		Reserve:    &n.storage.reserve,
		Policy:     n.storage.policy,
		Peers:      &n.storage.peers,
		Cluster:    n.cluster,
		Host:       n.host,
		Kinds:      n.kinds.Kinds,
		Images:     n.images,
		Lifecycle:  n.lifecycle,
		Retainer:   n.retainer,
		Fatal:      n.fatal,
		Log:        n.log,
		DataDir:    n.cfg.DataDir,
		FenceEarly: n.cfg.FenceEarly,
	})
	n.storage.flush = n.storage.writer.Flush
	n.storage.describe = n.storage.writer.Describe
	n.storage.versions = n.storage.writer.StoredVersions
	n.storage.passivation = n.newPassivation()
}

// assembleCalls builds the components that carry requests to processes.
func (n *Node) assembleCalls() {
	n.router = &router.Router{
		Name:        n.name,
		Cluster:     n.cluster,
		Kinds:       n.kinds.Kinds,
		Host:        n.host,
		Pending:     n.pending,
		Lifecycle:   n.lifecycle,
		Peers:       n.peers,
		Log:         n.log,
		CallTimeout: n.cfg.CallTimeout,
		Background:  &n.background,
		Caller:      n.caller,
		Observe:     n.metrics.ObserveCall,
		Sessions:    router.NewSessions(n.cluster.Start()),
		StripZones:  n.images.StripZones,
		Durable:     n.storage.durableKinds(),
	}
	n.watches = watch.New(watch.Config{
		Cluster:     n.cluster,
		Lifecycle:   n.lifecycle,
		Peers:       n.peers,
		Router:      n.router,
		CallTimeout: n.cfg.CallTimeout,
	})
	n.feeds = &follow.Service{Names: n.kinds.Names, Router: n.router, Watches: n.watches, Log: n.log}
	n.presence = &presence.Service{Names: n.kinds.Names, Router: n.router, Log: n.log}
	n.scanner = &keyscan.Scanner{
		Cluster:     n.cluster,
		Lifecycle:   n.lifecycle,
		Peers:       n.peers,
		CallTimeout: n.cfg.CallTimeout,
		Flush:       n.storage.flush,
	}
	n.gateway = &gateway.Gateway{
		Memory:         n.memory.Requests,
		Names:          n.kinds.Names,
		Peers:          n.peers,
		Router:         n.router,
		Watches:        n.watches,
		Observe:        n.metrics.ObserveCall,
		Feeds:          n.feeds,
		Presence:       n.presence,
		AdmitFollower:  n.memory.AdmitFollower,
		CountFollowers: n.metrics.CountFollowers,
	}
}

// assembleDataPlane builds the components that move state between nodes.
func (n *Node) assembleDataPlane() {
	n.recall = &recall.Service{Cluster: n.cluster, Host: n.host, Offers: n.offers, Lifecycle: n.lifecycle, Peers: n.peers}
	n.rescuer = recall.NewRescuer(n.recall, n.storage.writer, n.log, n.cfg.CallTimeout, n.cfg.HandoffTimeout)
	n.plane = &dataplane.Plane{
		Cluster:        n.cluster,
		Host:           n.host,
		Kinds:          n.kinds.Kinds,
		Restorer:       n.restorer,
		Writer:         n.storage.writer,
		Retainer:       n.retainer,
		Memory:         n.memory,
		Lifecycle:      n.lifecycle,
		Watches:        n.watches,
		Log:            n.log,
		HandoffTimeout: n.cfg.HandoffTimeout,
		LatencyBudget:  n.cfg.LatencyBudget,
		Trace:          n.trace,
		Fatal:          n.fatal,
		Outboxes:       n.surveyor.Latest,
		Blocked:        n.rescuer.Blocked,
		Limits:         n.limiter.Limits(n.host.LimitsOf),
	}
	n.drainer = &shutdown.Drainer{
		Name:           n.name,
		Cluster:        n.cluster,
		Host:           n.host,
		Restorer:       n.restorer,
		Writer:         n.storage.writer,
		Lifecycle:      n.lifecycle,
		Rescuer:        n.rescuer,
		Plane:          n.plane,
		Log:            n.log,
		DrainTimeout:   n.cfg.DrainTimeout,
		SuccessorWait:  n.cfg.SuccessorWait,
		DataDir:        n.cfg.DataDir,
		KeepState:      n.cfg.Checkpoint,
		NotifyStopping: n.notifyStopping,
	}
}
