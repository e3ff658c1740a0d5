package local

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Member returns a node's entry in the table, the zero Member if it has none.
func (n *Node) Member(node segue.NodeID) (m ownership.Member) {
	n.Machine.View(func(t *ownership.Table) { m = t.Members[node] })

	return m
}

// InRaft reports whether a node is in raft's configuration, or may be.
func (n *Node) InRaft(node segue.NodeID) bool {
	servers, _, err := n.Raft.Servers()

	return err != nil || slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == node })
}

// Votes reports whether a node is a voter.
func (n *Node) Votes(node segue.NodeID) bool {
	servers, _, err := n.Raft.Servers()

	return err == nil && slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == node && s.Voter })
}

// VoterIDs returns the voters in the latest configuration, or none if it cannot be read.
func (n *Node) VoterIDs() []segue.NodeID {
	var ids []segue.NodeID

	servers, _, _ := n.Raft.Servers()
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}

	return ids
}

// ServerIDs returns the nodes in Raft's configuration.
func (n *Node) ServerIDs() []segue.NodeID {
	servers, _, _ := n.Raft.Servers() // none, if they cannot be read
	ids := make([]segue.NodeID, len(servers))

	for i, s := range servers {
		ids[i] = s.ID
	}

	return ids
}

// SortedIDs returns the IDs of some members in ascending order.
func SortedIDs(members map[segue.NodeID]ownership.Member) []segue.NodeID {
	return slices.SortedFunc(maps.Keys(members), func(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) })
}

// Partnered reports whether a node is the owner or the mirror of a mirrored shard.
func Partnered(t *ownership.Table, node segue.NodeID) bool {
	return slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
		return s.Mirror.Session != 0 && (s.Owner == node || s.Mirror.Node == node)
	})
}

// StaysBeside reports whether a member other than node is neither fenced nor draining.
func StaysBeside(t *ownership.Table, node segue.NodeID) bool {
	for id, m := range t.Members {
		if id != node && !m.Fenced && !m.Draining {
			return true
		}
	}

	return false
}

// Joined reports whether this incarnation is a member.
func (n *Node) Joined() bool { return n.inc.Load() != 0 }

// Leased reports whether this node may serve its shards now, by the clock in [Config]. The
// holder treats a lease as 10% shorter than the leader does.
func (n *Node) Leased() bool { return n.Holder.Leased(n.cfg.Clock()) }

// Unleased returns how long this node has been without a lease: 0 while it has one, and false
// if it never had one.
func (n *Node) Unleased() (time.Duration, bool) { return n.Holder.Unleased(n.cfg.Clock()) }

// A Grant is the leader's response to a lease renewal of this node.
type Grant struct {
	request.GrantBody

	Leader segue.NodeID
	Index  uint64 // index of the local table when the request was sent
}

// Inc returns this node's incarnation, or 0 before it has joined.
func (n *Node) Inc() segue.Incarnation { return segue.Incarnation(n.inc.Load()) }

// Table calls f with the local table, which f must neither modify nor retain.
func (n *Node) Table(f func(t *ownership.Table)) { n.Machine.View(f) }

// Until waits until done returns true for the local table.
func (n *Node) Until(ctx context.Context, done func(t *ownership.Table) bool) error {
	return n.Machine.Until(ctx, done)
}

// Shards returns the number of shards, 0 before the cluster is formed.
func (n *Node) Shards() uint32 { return n.Machine.Shards() }
