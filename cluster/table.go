package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// record returns a node's entry in the table, the zero Member if it has none.
func (c *Cluster) record(node segue.NodeID) (m ownership.Member) {
	c.machine.View(func(t *ownership.Table) { m = t.Members[node] })

	return m
}

// inRaft reports whether a node is in raft's configuration, or may be.
func (c *Cluster) inRaft(node segue.NodeID) bool {
	servers, _, err := c.raft.Servers()

	return err != nil || slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == node })
}

// votes reports whether a node is a voter.
func (c *Cluster) votes(node segue.NodeID) bool {
	servers, _, err := c.raft.Servers()

	return err == nil && slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == node && s.Voter })
}

// voterIDs returns the voters in the latest configuration, or none if it cannot be read.
func voterIDs(r *consensus.Raft) []segue.NodeID {
	var ids []segue.NodeID

	servers, _, _ := r.Servers()
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}

	return ids
}

func (c *Cluster) serverIDs() []segue.NodeID {
	servers, _, _ := c.raft.Servers() // none, if they cannot be read
	ids := make([]segue.NodeID, len(servers))

	for i, s := range servers {
		ids[i] = s.ID
	}

	return ids
}

func sorted(members map[segue.NodeID]ownership.Member) []segue.NodeID {
	return slices.SortedFunc(maps.Keys(members), func(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) })
}

// partnered reports whether a node is the owner or the mirror of a mirrored shard.
func partnered(t *ownership.Table, node segue.NodeID) bool {
	return slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
		return s.Mirror.Session != 0 && (s.Owner == node || s.Mirror.Node == node)
	})
}

func staysBeside(t *ownership.Table, node segue.NodeID) bool {
	for id, m := range t.Members {
		if id != node && !m.Fenced && !m.Draining {
			return true
		}
	}

	return false
}

// Joined reports whether this incarnation is a member.
func (c *Cluster) Joined() bool { return c.inc.Load() != 0 }

// Leased reports whether this node may serve its shards now, by the clock in [Config]. The
// holder treats a lease as 10% shorter than the leader does.
func (c *Cluster) Leased() bool { return c.LeasedAt(c.cfg.Clock()) }

// Unleased returns how long this node has been without a lease: 0 while it has one, and false
// if it never had one.
func (c *Cluster) Unleased() (time.Duration, bool) { return c.holder.Unleased(c.cfg.Clock()) }

// follow checks whether this node may install a snapshot from Raft, and logs a change of generation.
func (c *Cluster) follow(t, next *ownership.Table) error {
	err := follows(t, next, c.raft.Applied())
	if err == nil && t.Formed() && t.Generation != next.Generation {
		c.cfg.Logger.Warn("cluster was recovered after quorum loss", "generation", next.Generation)
	}

	return err
}

// follows returns an error if a node that has applied the log up to the given position cannot replace t with next,
// because the cluster was recovered from an older log than its own.
func follows(t, next *ownership.Table, applied consensus.Position) error {
	if !t.Formed() || t.Generation == next.Generation ||
		(next.Generation == t.Generation+1 && consensus.Position(next.Base).Covers(applied)) {
		return nil
	}

	return fmt.Errorf("the cluster was recovered as generation %d from a node with an older log than this one; keep a copy of its files, "+
		"which may hold state, and restart this node with an empty data directory: %w", next.Generation, segue.ErrFenced)
}

// A receivedGrant is the leader's response to a lease renewal of this node.
type receivedGrant struct {
	request.GrantBody

	leader segue.NodeID
	index  uint64 // index of the local table when the request was sent
}
