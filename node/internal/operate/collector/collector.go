package collector

import (
	"log/slog"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/operate/dataplane"
	"github.com/segue-cluster/segue/node/internal/operate/sampler"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/process/unpark"
)

// Collector reads the gauges of the node and the cluster at each scrape.
type Collector struct {
	Name      segue.NodeName
	Cluster   *cluster.Cluster
	Host      *host.Host
	Stats     *turnstats.Stats
	Unpark    *unpark.Service
	Memory    *memlimit.Governor
	Lifecycle *lifecycle.State
	Watches   *watch.Service
	Plane     *dataplane.Plane
	Sampler   *sampler.Sampler
	Log       *slog.Logger
	Packed    func() uint64
	Profile   func() ownership.Profile
	Withheld  func() int // the shards that the node may not serve
}

// Describe implements prometheus.Collector. It describes nothing, because the set of metrics depends on the
// ownership table.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, v float64, labels ...string) {
		c.send(ch, prometheus.GaugeValue, name, help, v, labels...)
	}
	counter := func(name, help string, v float64) { c.send(ch, prometheus.CounterValue, name, help, v) }

	gauge("segue_build_info", "Always 1; the labels identify the build.", 1, "version", segue.Version, "goversion", runtime.Version())
	gauge("segue_node_info", "Always 1; the labels identify the node.", 1,
		"node", c.Name.String(), "app", c.Name.App, "release", c.Name.Release)
	counter("segue_memory_refusals_total", "Turns, processes, followers and replies refused for lack of memory.",
		float64(c.Memory.Refusals()))
	counter("segue_idle_packings_total", "Times that the state of an idle process was encoded to save memory.", float64(c.Packed()))
	gauge("segue_draining", "1 while this node is draining.", truth(c.Lifecycle.Draining.Load()))

	_, term, led := c.Cluster.SettledLeader()
	gauge("segue_raft_has_leader", "1 while this node sees a leader.", truth(led))
	gauge("segue_raft_term", "Current Raft term.", float64(term))
	gauge("segue_leased", "1 while this node holds a lease and may serve.", truth(c.Cluster.Leased()))
	gauge("segue_cluster_conflict", "1 while a second cluster with the same name and cookie is in contact with this one.",
		truth(c.Cluster.Conflict() != nil))
	c.collectDisk(ch)
	c.collectSlowness(ch)
	c.collectRestrictions(ch)
	c.collectWatchers(ch)
	c.collectFaults(ch)
	c.collectMessages(ch)
	c.collectMembers(ch)

	owned, processes := 0, uint64(0)

	for shard, count := range c.Lifecycle.Counts() {
		if uint32(shard) < c.Cluster.Shards() { // higher IDs stand for quarantined processes
			owned++
		}

		processes += count
	}

	gauge("segue_shards", "Shards that this node owns.", float64(owned))
	gauge("segue_processes", "Processes that this node owns, including quarantined ones.", float64(processes))
	gauge("segue_parked_processes", "Processes that this node stores but cannot read, without quarantined ones.", float64(c.Unpark.Count()))

	var (
		index             uint64
		unowned, mirrored int
		quarantined       int
		alone, lossy      int
	)

	should := c.Plane.Mirrored()
	_, lost := c.Cluster.LossTotals()

	c.Cluster.Table(func(t *ownership.Table) {
		index, lossy = t.Index, len(t.Unaccepted())
		alone = countUnmirrored(t, should)

		for id, s := range t.All() {
			switch {
			case t.Isolated(id) != nil:
				quarantined++
			case s.Owner.IsZero() || !t.Serves(s.Owner, s.OwnerInc):
				unowned++
			case s.Owner == c.Cluster.ID() && s.Mirror.Session != 0:
				mirrored++
			}
		}
	})
	gauge("segue_raft_applied_index", "Index of the last Raft entry applied to this node's ownership table.", float64(index))
	gauge("segue_shards_mirrored", "Shards that this node owns and that have a mirror.", float64(mirrored))
	gauge("segue_shards_unmirrored", "Shards that this node owns and that lack a required mirror.", float64(alone))
	gauge("segue_shards_unowned", "Shards in the cluster that are not served, including those waiting for a node.", float64(unowned))
	gauge("segue_shards_lossy", "Shards in the cluster with unaccepted losses.", float64(lossy))
	gauge("segue_members_relayed", "Nodes that this node reaches only through a relay.", float64(len(c.Cluster.Relayed())))
	gauge("segue_quarantined_processes", "Processes in the cluster that could not move with their shard.", float64(quarantined))
	counter("segue_lost_processes_total", "Processes lost with their nodes, in the cluster. Must stay 0.", float64(lost))
	c.rollout(ch)
}

func (c *Collector) collectMembers(ch chan<- prometheus.Metric) {
	status := map[[2]string]float64{}
	for _, m := range c.Cluster.Members() {
		status[[2]string{m.Status(), m.Release}]++
	}

	for k, v := range status {
		c.send(ch, prometheus.GaugeValue, "segue_members",
			"Nodes by status and release, as seen by this node.", v, "status", k[0], "release", k[1])
	}
}

// rollout sends a series for each phase, so that an alert ends when the phase does.
func (c *Collector) rollout(ch chan<- prometheus.Metric) {
	var phase ownership.Phase

	c.Cluster.Table(func(t *ownership.Table) {
		if k := len(t.Rollouts); k > 0 {
			phase = t.Rollouts[k-1].Phase
		}
	})

	for p := ownership.Pending; p <= ownership.Failed; p++ {
		c.send(ch, prometheus.GaugeValue, "segue_rollout", "1 for the current phase of the latest rollout.",
			truth(p == phase), "phase", p.String())
	}
}

func (c *Collector) collectDisk(ch chan<- prometheus.Metric) {
	if free, known := c.Cluster.DiskFree(); known {
		c.send(ch, prometheus.GaugeValue, "segue_disk_free_bytes", "Free space on the data directory's disk.", float64(free))
	}
}

func (c *Collector) collectWatchers(ch chan<- prometheus.Metric) {
	if c.Lifecycle.Driver() != nil {
		c.send(ch, prometheus.GaugeValue, "segue_watchers", "Processes being watched at this node, by local or remote clients.",
			float64(c.Watches.Changes.Count.Load()))
	}
}

func (c *Collector) send(
	ch chan<- prometheus.Metric, t prometheus.ValueType, name, help string, v float64, labels ...string,
) {
	var keys, values []string
	for i := 0; i+1 < len(labels); i += 2 {
		keys, values = append(keys, labels[i]), append(values, labels[i+1])
	}

	m, err := prometheus.NewConstMetric(prometheus.NewDesc(name, help, keys, nil), t, v, values...)
	if err != nil {
		c.Log.Error("failed to report a metric", "metric", name, "err", err)

		return
	}
	ch <- m
}

func (c *Collector) collectRestrictions(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, v float64) { c.send(ch, prometheus.GaugeValue, name, help, v) }
	profile, usage := c.Profile(), c.Memory.Usage()

	gauge("segue_unserved_shards", "Shards that this node holds, but may not serve because its release is not approved.",
		float64(c.Withheld()))
	gauge("segue_release_incompatible", "1 while this node's release cannot take the cluster's state.", truth(profile.Incompatible != ""))
	gauge("segue_memory_low", "1 while this node declines incoming shards and mirrors.", truth(profile.LowMemory))
	gauge("segue_memory_used_bytes", "Memory in use, without garbage and page cache.", float64(usage.Used))
	gauge("segue_memory_limit_bytes", "GOMEMLIMIT or the cgroup limit, whichever is closer; 0 without a limit.", float64(usage.Limit))
}

func truth(b bool) float64 {
	if b {
		return 1
	}

	return 0
}

// WaitingGauge counts the messages of local processes whose receivers keep refusing them.
func WaitingGauge(ob *outbox.Service) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "segue_waiting_messages", Help: "Messages of this node's processes whose delivery keeps failing and is retried.",
	}, func() (n float64) {
		for _, w := range ob.Waiting() {
			n += float64(w.Count)
		}

		return n
	})
}

// countUnmirrored counts the shards that lack a mirror, of those that should have one. A sole host needs none.
func countUnmirrored(t *ownership.Table, should []segue.ShardID) (count int) {
	if t.HasSoleHost() {
		return 0
	}

	for _, shard := range should {
		if t.Shards[shard].Mirror.Session == 0 {
			count++
		}
	}

	return count
}
