package liveness

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const relayEvery = time.Second // interval between reports of the checkpoints that gossip announced

// An Absence is what a leader has been told about an incarnation that is ending.
type Absence struct {
	inc          segue.Incarnation
	Checkpointed bool      // its state is in its data directory
	Reserved     bool      // its shards are not to be reassigned while the node is away
	Abandoned    bool      // an operator decided not to wait for it
	Rejoining    time.Time // when the restarted node last asked to join

	// Displaced is set if a joining node may end the incarnation although its lease was not revoked. Its renewals then
	// wait for the entries in flight.
	Displaced bool
}

// Absences holds a leader's absences, one per member.
type Absences struct {
	mu     sync.Mutex // guards the field below
	byNode map[segue.NodeID]Absence
}

// Of returns the absence of a member's current incarnation, or the zero Absence.
func (a *Absences) Of(m *ownership.Member) Absence {
	a.mu.Lock()
	defer a.mu.Unlock()

	if known := a.byNode[m.Node]; known.inc == m.Inc {
		return known
	}

	return Absence{}
}

// Update changes the absence of a member, and drops those of former incarnations.
func (a *Absences) Update(t *ownership.Table, node segue.NodeID, change func(*Absence)) {
	a.mu.Lock()
	defer a.mu.Unlock()

	m, member := t.Members[node]
	if !member {
		return
	}

	if a.byNode == nil {
		a.byNode = map[segue.NodeID]Absence{}
	}

	maps.DeleteFunc(a.byNode, func(id segue.NodeID, known Absence) bool { return t.Members[id].Inc != known.inc })

	known := a.byNode[node]
	known.inc = m.Inc
	change(&known)
	a.byNode[node] = known
}

// relayCheckpoints reports to the leader each member whose checkpoint gossip announced,
// until the table records it. There may have been no leader when that member stopped.
func (s *Subsystem) relayCheckpoints(ctx context.Context) {
	for clock.Pause(ctx, relayEvery) {
		leader, led := s.local.Raft.Leader()
		if !led {
			continue
		}

		for _, g := range s.local.Gossip.Members() {
			if g.Self || !g.Meta.Flags.Has(gossip.FlagCheckpointed) {
				continue
			}

			if m := s.local.Member(g.Node); m.Start == g.Start && !m.Fenced {
				if err := s.ReportCheckpoint(ctx, leader, &request.NodeBody{Node: m.Node, Inc: m.Inc, Start: m.Start}); err != nil {
					s.cfg.Logger.DebugContext(ctx, "failed to report a checkpoint", "node", m.Name, "err", err)
				}
			}
		}
	}
}

// ReportCheckpoint tells the leader that incarnation b.Inc has written a checkpoint. The field b.Start is that
// node's latest start token, as far as this node knows.
func (s *Subsystem) ReportCheckpoint(ctx context.Context, leader segue.NodeID, b *request.NodeBody) error {
	ctx, cancel := s.local.WithCommits(ctx, local.DutyTimeout, local.FenceCommits)
	defer cancel()

	return request.OpCheckpointed.Tell(ctx, s.local, leader, b)
}
