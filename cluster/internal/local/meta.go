package local

import (
	"math/rand/v2"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// Cluster returns the id of the cluster, zero while this node belongs
// to none.
func (n *Node) Cluster() (ownership.ClusterID, uint64) {
	var (
		id         ownership.ClusterID
		generation uint64
	)

	n.Machine.View(func(t *ownership.Table) { id, generation = t.ID, t.Generation })

	if (id == ownership.ClusterID{}) {
		kept := n.Store.Identity()

		return kept.Cluster, kept.Generation
	}

	return id, generation
}

// intro returns the handshake that this node sends on each connection.
func (n *Node) intro() transport.Intro {
	id, generation := n.Cluster()

	return transport.Intro{
		ClusterID: id, Generation: generation, Node: n.ID, Name: n.cfg.Name.String(), Start: n.Start,
		ProtoMin: uint32(n.Protocols.Min), ProtoMax: uint32(n.Protocols.Max), Build: n.Protocols.Build, Ext: n.introExt(),
	}
}

// meta returns this node's gossip metadata.
func (n *Node) meta() gossip.Meta {
	id, _ := n.Cluster()

	m := gossip.Meta{
		Node: n.ID, Release: n.cfg.Name.Release, ProtoMin: n.Protocols.Min, ProtoMax: n.Protocols.Max,
		Expect: uint8(n.cfg.Expect), DataPort: n.advertisedDataPort(),
	}
	copy(m.Cluster[:], id[:])

	if n.Locks.Held() {
		m.BootHash = deathwatch.BootHash(deathwatch.BootID())
	}

	if (id == ownership.ClusterID{}) {
		m.Flags |= gossip.FlagVirgin
	}

	if n.Gossip != nil && len(n.Gossip.ForeignClusters()) > 0 {
		m.Flags |= gossip.FlagConflict
	}

	if v := n.Yielder.verdict.Load(); v != nil && v.proven {
		m.Flags |= gossip.FlagYielding
	}

	if n.Store.Stalls() {
		m.Flags |= gossip.FlagDiskStalled
	}

	if n.Stop.Load().Announced() {
		m.Flags |= gossip.FlagStopping
	}

	if n.Stop.Load().Returns() {
		m.Flags |= gossip.FlagCheckpointed
	}

	if n.Raft != nil && n.Raft.IsLeader() {
		m.Flags |= gossip.FlagLeader
	}

	n.Machine.View(func(t *ownership.Table) {
		if t.Members[n.ID].Draining {
			m.Flags |= gossip.FlagDraining
		}
	})

	return m
}

// RefreshMeta publishes this node's gossip metadata if it has changed.
func (n *Node) RefreshMeta() {
	n.metaMu.Lock()
	defer n.metaMu.Unlock()

	if m := n.meta(); m != n.Gossip.Meta() {
		if err := n.Gossip.UpdateMeta(m); err != nil {
			n.cfg.Logger.Warn("failed to publish this node's metadata", "err", err)
		}
	}
}

// remember replays the data directory's log to learn the peers' addresses. After a restart of all nodes there is
// no leader, and so no table, until they have found each other.
func (n *Node) remember() {
	m := fsm.New(fsm.Hooks{})
	if err := n.Store.Replay(m, n.cfg.Logger); err != nil {
		n.cfg.Logger.Warn("failed to read peer addresses from the data directory", "err", err)
	}

	n.Remembered = m.Table()
}

// viewAddrs calls f with the table or, until a starting node has replayed its log, with the table from the data directory. Only the
// addresses may be used: the rest may be stale or uncommitted.
func (n *Node) viewAddrs(f func(t *ownership.Table)) {
	n.Machine.View(func(t *ownership.Table) {
		if !t.Formed() || (!n.Joined() && t.Index < n.Remembered.Index) {
			t = n.Remembered
		}

		f(t)
	})
}

// resolve returns the address of a node's data port from gossip or, if the node is not live there, from the table.
// While this node's branch is in service, resolve ignores a copy of a data directory that gossips under the same ID.
func (n *Node) resolve(id segue.NodeID) (string, bool) {
	m, ok := n.Branch.Incumbent(id)
	if !ok {
		m, ok = n.Gossip.Lookup(id)
	}

	if ok && m.Status.Live() && m.DataAddr != "" && (!n.Branch.Excludes(m.Start) || !n.Branch.InService()) {
		return m.DataAddr, true
	}

	addr := ""
	n.viewAddrs(func(t *ownership.Table) { addr = t.Members[id].Addrs.Data })

	return addr, addr != ""
}

// relays returns the peers that may relay a connection to a node that is live in gossip but cannot be dialed. The
// leader comes first, because it must reach every node, and the others follow in random order.
func (n *Node) relays(id segue.NodeID) []segue.NodeID {
	if m, ok := n.Gossip.Lookup(id); !ok || !m.Status.Live() {
		return nil
	}

	leader, _ := n.Raft.Leader()

	var first, others []segue.NodeID

	for _, m := range n.Gossip.Members() {
		switch node := m.Meta.Node; {
		case node == n.ID || node == id || m.Status != gossip.StatusAlive:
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
func (n *Node) knownAddrs() []string {
	var members, gone []string

	n.viewAddrs(func(t *ownership.Table) {
		for id, m := range t.Members {
			switch {
			case id == n.ID || m.Addrs.Gossip == "":
			case m.Fenced:
				gone = append(gone, m.Addrs.Gossip)
			default:
				members = append(members, m.Addrs.Gossip)
			}
		}
	})

	return append(members, gone[:min(len(gone), maxGone)]...)
}

// InCluster reports whether m is a live peer that belongs to a formed cluster.
func InCluster(m gossip.Member) bool {
	return !m.Self && m.Status.Live() && !m.Meta.Flags.Has(gossip.FlagVirgin)
}
