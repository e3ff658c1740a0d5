package node

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/rollout"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/metrics"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// connect closes the cycles between the components. [Node.Serve] later adds what depends on the service's server.
func (n *Node) connect() {
	n.host.Hooks = n.hostHooks()
	n.host.Observe(n.stats.Observer())
	n.host.Observe(n.replays.Observer())
	n.host.Observe(n.packer.Observer())
	n.host.Observe(presence.Observer(n.host, n.kinds.Kinds))
	n.host.Observe(timerObserver(n.gates.Meter))
	n.host.Observe(host.Observer{Deferred: n.deferred.Note})
	n.host.Observe(host.Observer{Staged: n.backups.Staged.Note})
	n.host.Register(n.operator.Commands()...)
	n.host.Register(follow.Commands(n.time.Instant)...)
	n.host.Register(n.rewriter.Command())

	n.memory.LastResort = n.plane.LastResort
	n.retainer.Shelved = n.rewriter.Kept
	n.retainer.Compare = n.backups.Compare
	n.monitor.Sources = append(n.monitor.Sources, n.unblock.Source())

	switch {
	case n.rollouts != nil:
		n.compat.Review = n.rollouts.Review
	case n.guard.Check != nil:
		n.compat.Review = n.guard.Review
	}

	if w := n.storage.writer; w != nil {
		n.lifecycle.MayLoad = n.coldStart.Lifted()
		w.Token = n.plane.StoreToken
		w.Committed = n.metrics.ObserveStore(w.Lag, w.Fault)

		if fetcher := n.storage.passivation.fetcher; fetcher != nil {
			w.FetchPassive, w.Loads = fetcher.Fetch, &memlimit.LoadPacer{Memory: n.memory}
		}
	}

	n.handlePeers(&n.mux)
	n.metrics.Registry.MustRegister(metrics.DroppedLogLines(n.droppedLogLines))
	n.metrics.Registry.MustRegister(metrics.CheckpointGauges(n.checkpointCheck.Needed, n.checkpointCheck.Problem)...)
	n.metrics.Registry.MustRegister(metrics.WaitingGauge(n.outbox), &metrics.Collector{
		Name:      n.name,
		Cluster:   n.cluster,
		Host:      n.host,
		Checker:   n.checker,
		Unpark:    n.unpark,
		Memory:    n.memory,
		Lifecycle: n.lifecycle,
		Watches:   n.watches,
		Plane:     n.plane,
		Log:       n.log,
		Profile:   n.profile,
		Stats:     n.stats,
		Packed:    n.packer.Packed.Load,
	})
}

// hostHooks returns the host's callbacks into the components above it.
func (n *Node) hostHooks() host.Hooks {
	h := host.Hooks{
		AdmitTurn:          n.limiter.AdmitTurn,
		Arrived:            n.limiter.Arrived,
		Created:            n.limiter.Created,
		Token:              n.plane.Token,
		OutboxReady:        n.messages.Notify,
		RetryTimers:        n.retries.Notify,
		Admit:              n.admitProcess,
		Span:               n.turnSpan,
		Recall:             n.recall.Fetch,
		TimerFailed:        n.metrics.Turns.TimerFailed,
		TimerDropped:       n.metrics.Dropped.WithLabelValues(metrics.DroppedTimer).Inc,
		Release:            n.cfg.Release,
		SuspectActivation:  n.probation.Suspect,
		CrashMarker:        n.probation.Marker,
		Everywhere:         n.everywhere,
		InReplay:           n.replays.Intercept,
		ActivationDisabled: n.metrics.Dropped.WithLabelValues(metrics.DroppedActivation).Inc,
		Failed:             n.metrics.ObserveFailure,
		Durable:            n.storage.durableKinds(),
	}

	if n.storage.writer != nil {
		h.Stored = n.storage.writer.Fetch
	}

	if n.storage.reserve.Volume != nil {
		h.AdmitWrite = n.storage.reserve.AdmitWrite
	}

	return h
}

// withCallbacks adds the cluster's callbacks to its configuration. The cluster is built first, so each callback looks
// up its component when it is called. Only OnFatal may be called before the cluster runs.
func (n *Node) withCallbacks(c cluster.Config) cluster.Config {
	c.Applied = func(u cluster.Update) { n.plane.Applied(u) }
	c.Leased = func() { n.lifecycle.Leased() }
	c.Counts = func() map[segue.ShardID]uint64 { return n.lifecycle.Counts() }
	c.Mirrored = func() []segue.ShardID { return n.plane.Mirrored() }
	c.Checkpointed = func() segue.Incarnation { return n.restorer.Latest() }
	c.Judgement = func() rollout.Judgement { return n.gates.Judgement() }
	c.AwaitsSuccessor = func() bool { return n.lifecycle.AwaitsSuccessor.Load() }
	c.Kept, c.Standings = n.offer, n.standings
	c.Asked = n.servePeer
	c.Profile = n.profile
	c.OnFatal = n.fatal
	c.Introduced = func(id segue.NodeID, entries map[string][]byte) {
		n.storage.peers.Introduced(id, entries)
		n.images.Introduced(id, entries)
		n.images.Met(entries[peer.ExtManifests])
		n.peers.Introduced(id, entries)
		n.catalogs.Introduced(id, entries)
	}

	return c
}
