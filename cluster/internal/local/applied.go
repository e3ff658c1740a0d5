package local

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Fail reports an error that stops this node. Only the first call has an effect.
func (n *Node) Fail(err error) {
	n.fatal.Do(func() { n.cfg.OnFatal(err) })
}

// onApplied updates the clock that times rollout phases, and stops this node if it was fenced. It is called after
// each log entry, with the table locked.
func (n *Node) onApplied(t *ownership.Table, at time.Time) {
	if simulation, ok := n.cfg.Network.(interface{ Applied(t *ownership.Table) }); ok {
		simulation.Applied(t)
	}

	m := t.Members[n.ID]
	joins := m.Start == n.Start && uint64(m.Inc) == t.Index && !at.IsZero()
	n.Phase.follow(t, joins, at.UnixMilli(), n.cfg.Clock())

	inc := segue.Incarnation(n.inc.Load())
	if inc != 0 && !t.Live(n.ID, inc) && !n.Stop.Load().ExpectsFence() {
		if _, still := t.Members[n.ID]; still {
			n.Fail(fmt.Errorf("node %s, incarnation %d, was fenced by the cluster: %w", n.ID, inc, segue.ErrFenced))
		}
	}
}

// update hands one change to the data plane.
func (n *Node) update(u fsm.Update) {
	id, generation := n.Cluster()
	if u.Formed || generation != n.Store.Identity().Generation {
		if err := n.Store.SetCluster([16]byte(id), generation); err != nil {
			n.Fail(fmt.Errorf("data directory: %w", err))
		}

		n.RefreshMeta()
	}

	n.Introductions.follow(&u)

	for _, id := range u.Members {
		n.hangUp(id)
	}

	n.cfg.Applied(u)
	n.Delivered.Store(u.Index)

	// Renew early after a takeover. Retried calls wait for the shard's next mirror, and only a renewal tells a new
	// leader that the shard needs one.
	if u.Type == ownership.TypeRecover && slices.ContainsFunc(u.Shards, func(s fsm.ShardState) bool { return s.Owner == n.ID }) {
		Wake(n.RenewEarly)
	}
}

// hangUp fails the pending requests to a node that may no longer serve, so that their callers retry at the new
// owner.
func (n *Node) hangUp(id segue.NodeID) {
	away := false

	n.Machine.View(func(t *ownership.Table) { away = !t.Serves(id, t.Members[id].Inc) })

	if away {
		n.Peers.HangUp(id)
	}
}

// BecomeMember records the incarnation with which this node has joined.
func (n *Node) BecomeMember(inc segue.Incarnation) error {
	if err := n.Store.SetIncarnation(inc); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	n.inc.Store(uint64(inc))
	close(n.Entered)

	return nil
}

// follow checks whether this node may install a snapshot from Raft, and logs a change of generation.
func (n *Node) follow(t, next *ownership.Table) error {
	err := follows(t, next, n.Raft.Applied())
	if err == nil && t.Formed() && t.Generation != next.Generation {
		n.cfg.Logger.Warn("cluster was recovered after quorum loss", "generation", next.Generation)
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
