package leader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Drains that begin within togetherWithin may belong to a stop of the whole cluster.
const togetherWithin = 500 * time.Millisecond

// release handles [request.OpLeave] on the leader. It only records the request and reports progress; the leader's loops
// replace the node's vote and remove it. The node's table may be stale, so release checks again that the node
// holds nothing and is draining, which prevents new assignments.
func (s *Subsystem) release(_ context.Context, _ segue.NodeID, b *request.NodeBody) (*request.LeaveBody, error) {
	if !s.live.LeadsWithLog() {
		return nil, segue.ErrNoLeader
	}

	node, inc := b.Node, b.Inc

	var member, free, together bool

	s.local.Machine.View(func(t *ownership.Table) {
		m := t.Members[node]
		member, free = m.Inc == inc, m.Draining && !membership.Needed(t, node)
		together = !local.StaysBeside(t, node) || s.gathering(t)
	})

	inRaft := s.local.InRaft(node)

	switch {
	case member && !free:
		return &request.LeaveBody{Why: "it still has shards, mirrors or sessions"}, nil
	case member && inRaft && together:
		return &request.LeaveBody{Why: "all members may be stopping, so it keeps its vote"}, nil
	}

	s.leaveMu.Lock()
	defer s.leaveMu.Unlock()

	if !member && !inRaft {
		delete(s.leaving, node)

		return &request.LeaveBody{Gone: true}, nil
	}

	if _, asked := s.leaving[node]; !asked {
		s.leaving[node] = time.Now()
		local.Wake(s.wakeVoters)
	}

	if !inRaft {
		local.Wake(s.live.Changed)
	}

	return &request.LeaveBody{Why: fmt.Sprintf("member: %v, in raft: %v", member, inRaft)}, nil
}

// leavers returns the nodes that asked this leader to leave, with the time of
// their first request.
func (s *Subsystem) leavers() map[segue.NodeID]time.Time {
	s.leaveMu.Lock()
	defer s.leaveMu.Unlock()

	return maps.Clone(s.leaving)
}

// forgetLeavers drops old requests to leave when this node becomes the leader. Nodes that are still leaving repeat
// their requests. It also records the drains in progress, so that [Subsystem.gathering] does not treat them as new.
func (s *Subsystem) forgetLeavers() {
	s.local.Machine.View(func(t *ownership.Table) {
		s.leaveMu.Lock()
		defer s.leaveMu.Unlock()

		s.drains.observe(t)
	})

	s.leaveMu.Lock()
	defer s.leaveMu.Unlock()

	clear(s.leaving)

	select {
	case <-s.wakeVoters:
	default:
	}
}

// releaseVote handles [request.OpResign] on the leader: the node is taken out of Raft's configuration
// like one that leaves, although it still owns shards.
func (s *Subsystem) releaseVote(_ context.Context, _ segue.NodeID, b *request.NodeBody) (*request.LeaveBody, error) {
	if !s.live.LeadsWithLog() {
		return nil, segue.ErrNoLeader
	}

	if s.local.Member(b.Node).Inc > b.Inc {
		return &request.LeaveBody{Gone: true}, nil
	}

	s.leaveMu.Lock()
	if _, asked := s.leaving[b.Node]; !asked {
		s.leaving[b.Node] = time.Now()
	}
	s.leaveMu.Unlock()

	return &request.LeaveBody{Gone: !s.local.InRaft(b.Node), Why: "no other node has replaced this node as a voter yet"}, nil
}

// gathering reports whether a drain began so recently that the whole cluster may be stopping. Moving the node's shards,
// mirrors or vote would then only leave fewer copies. If hosts run different releases that are not
// rejected, the drain is taken for part of a
// deploy. It runs on the leader.
func (s *Subsystem) gathering(t *ownership.Table) bool {
	s.leaveMu.Lock()
	defer s.leaveMu.Unlock()

	if s.drains.observe(t) {
		s.drains.began = time.Now()
	}

	if time.Since(s.drains.began) >= togetherWithin {
		return false
	}

	releases, record := map[string]bool{}, rights.Read(t)

	for _, m := range t.Members {
		if m.Hosting && !m.Fenced && record.Of(&m).Standing != admin.Rejected {
			releases[m.Release] = true
		}
	}

	return len(releases) == 1 && slices.ContainsFunc(t.Shards, func(row ownership.Shard) bool { return row.Mirror.Session != 0 })
}

// drains holds the draining members that the leader has seen.
type drains struct {
	seen  []segue.Incarnation
	began time.Time // when the latest drain began
}

// observe records the members that drain, and reports whether one of them is new.
func (d *drains) observe(t *ownership.Table) (news bool) {
	before := d.seen
	d.seen = nil

	for _, m := range t.Members {
		if m.Draining && t.Serves(m.Node, m.Inc) {
			d.seen = append(d.seen, m.Inc)
			news = news || !slices.Contains(before, m.Inc)
		}
	}

	return news
}
