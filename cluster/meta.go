package cluster

import (
	"math/rand/v2"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// identityOfCluster returns the id of the cluster, zero while this node belongs
// to none.
func (c *Cluster) identityOfCluster() (ownership.ClusterID, uint64) {
	var (
		id         ownership.ClusterID
		generation uint64
	)

	c.machine.View(func(t *ownership.Table) { id, generation = t.ID, t.Generation })

	if (id == ownership.ClusterID{}) {
		kept := c.store.Identity()

		return kept.Cluster, kept.Generation
	}

	return id, generation
}

// intro returns the handshake that this node sends on each connection.
func (c *Cluster) intro() transport.Intro {
	id, generation := c.identityOfCluster()

	return transport.Intro{
		ClusterID: id, Generation: generation, Node: c.id, Name: c.cfg.Name.String(), Start: c.start,
		ProtoMin: uint32(c.protocols.min), ProtoMax: uint32(c.protocols.max), Build: c.protocols.build, Ext: c.introExt(),
	}
}

// meta returns this node's gossip metadata.
func (c *Cluster) meta() gossip.Meta {
	id, _ := c.identityOfCluster()

	m := gossip.Meta{
		Node: c.id, Release: c.cfg.Name.Release, ProtoMin: c.protocols.min, ProtoMax: c.protocols.max,
		Expect: uint8(c.cfg.Expect), DataPort: c.advertisedDataPort(),
	}
	copy(m.Cluster[:], id[:])

	if c.locks.held() {
		m.BootHash = deathwatch.BootHash(deathwatch.BootID())
	}

	if (id == ownership.ClusterID{}) {
		m.Flags |= gossip.FlagVirgin
	}

	if c.gossip != nil && len(c.gossip.ForeignClusters()) > 0 {
		m.Flags |= gossip.FlagConflict
	}

	if v := c.yielder.verdict.Load(); v != nil && v.proven {
		m.Flags |= gossip.FlagYielding
	}

	if c.store.Stalls() {
		m.Flags |= gossip.FlagDiskStalled
	}

	if c.stop.Load().Announced() {
		m.Flags |= gossip.FlagStopping
	}

	if c.stop.Load().Returns() {
		m.Flags |= gossip.FlagCheckpointed
	}

	if c.raft != nil && c.raft.IsLeader() {
		m.Flags |= gossip.FlagLeader
	}

	c.machine.View(func(t *ownership.Table) {
		if t.Members[c.id].Draining {
			m.Flags |= gossip.FlagDraining
		}
	})

	return m
}

// refreshMeta publishes this node's gossip metadata if it has changed.
func (c *Cluster) refreshMeta() {
	c.metaMu.Lock()
	defer c.metaMu.Unlock()

	if m := c.meta(); m != c.gossip.Meta() {
		if err := c.gossip.UpdateMeta(m); err != nil {
			c.cfg.Logger.Warn("failed to publish this node's metadata", "err", err)
		}
	}
}

// remember replays the data directory's log to learn the peers' addresses. After a restart of all nodes there is
// no leader, and so no table, until they have found each other.
func (c *Cluster) remember() {
	m := fsm.New(fsm.Hooks{})
	if err := c.store.Replay(m, c.cfg.Logger); err != nil {
		c.cfg.Logger.Warn("failed to read peer addresses from the data directory", "err", err)
	}

	c.remembered = m.Table()
}

// viewAddrs calls f with the table or, until a starting node has replayed its log, with the table from the data directory. Only the
// addresses may be used: the rest may be stale or uncommitted.
func (c *Cluster) viewAddrs(f func(t *ownership.Table)) {
	c.machine.View(func(t *ownership.Table) {
		if !t.Formed() || (!c.Joined() && t.Index < c.remembered.Index) {
			t = c.remembered
		}

		f(t)
	})
}

// resolve returns the address of a node's data port from gossip or, if the node is not live there, from the table.
// While this node's branch is in service, resolve ignores a copy of a data directory that gossips under the same ID.
func (c *Cluster) resolve(id segue.NodeID) (string, bool) {
	m, ok := c.branch.incumbent(id)
	if !ok {
		m, ok = c.gossip.Lookup(id)
	}

	if ok && m.Status.Live() && m.DataAddr != "" && (!c.branch.excludes(m.Start) || !c.branch.inService()) {
		return m.DataAddr, true
	}

	addr := ""
	c.viewAddrs(func(t *ownership.Table) { addr = t.Members[id].Addrs.Data })

	return addr, addr != ""
}

// relays returns the peers that may relay a connection to a node that is live in gossip but cannot be dialed. The
// leader comes first, because it must reach every node, and the others follow in random order.
func (c *Cluster) relays(id segue.NodeID) []segue.NodeID {
	if m, ok := c.gossip.Lookup(id); !ok || !m.Status.Live() {
		return nil
	}

	leader, _ := c.raft.Leader()

	var first, others []segue.NodeID

	for _, m := range c.gossip.Members() {
		switch node := m.Meta.Node; {
		case node == c.id || node == id || m.Status != gossip.StatusAlive:
		case node == leader:
			first = append(first, node)
		default:
			others = append(others, node)
		}
	}

	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })

	return append(first, others...)
}

// maxGone is the number of fenced nodes whose addresses are tried in one attempt.
const maxGone = 4

// knownAddrs returns the gossip addresses of the other members. Of the fenced ones, which may have restarted, it
// includes a random sample.
func (c *Cluster) knownAddrs() []string {
	var members, gone []string

	c.viewAddrs(func(t *ownership.Table) {
		for id, m := range t.Members {
			switch {
			case id == c.id || m.Addrs.Gossip == "":
			case m.Fenced:
				gone = append(gone, m.Addrs.Gossip)
			default:
				members = append(members, m.Addrs.Gossip)
			}
		}
	})

	return append(members, gone[:min(len(gone), maxGone)]...)
}

// inCluster reports whether m is a live peer that belongs to a formed cluster.
func inCluster(m gossip.Member) bool {
	return !m.Self && m.Status.Live() && !m.Meta.Flags.Has(gossip.FlagVirgin)
}
