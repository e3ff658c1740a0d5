package cluster

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const relayEvery = time.Second // interval between reports of the checkpoints that gossip announced

// An absence is what a leader has been told about an incarnation that is ending.
type absence struct {
	inc          segue.Incarnation
	checkpointed bool      // its state is in its data directory
	reserved     bool      // its shards are not to be reassigned while the node is away
	abandoned    bool      // an operator decided not to wait for it
	rejoining    time.Time // when the restarted node last asked to join

	// displaced is set if a joining node may end the incarnation although its lease was not revoked. Its renewals then
	// wait for the entries in flight.
	displaced bool
}

// absences holds a leader's absences, one per member.
type absences struct {
	mu     sync.Mutex // guards the field below
	byNode map[segue.NodeID]absence
}

func (a *absences) of(m *ownership.Member) absence {
	a.mu.Lock()
	defer a.mu.Unlock()

	if known := a.byNode[m.Node]; known.inc == m.Inc {
		return known
	}

	return absence{}
}

// update changes the absence of a member, and drops those of former incarnations.
func (a *absences) update(t *ownership.Table, node segue.NodeID, change func(*absence)) {
	a.mu.Lock()
	defer a.mu.Unlock()

	m, member := t.Members[node]
	if !member {
		return
	}

	if a.byNode == nil {
		a.byNode = map[segue.NodeID]absence{}
	}

	maps.DeleteFunc(a.byNode, func(id segue.NodeID, known absence) bool { return t.Members[id].Inc != known.inc })

	known := a.byNode[node]
	known.inc = m.Inc
	change(&known)
	a.byNode[node] = known
}

// relayCheckpoints reports to the leader each member whose checkpoint gossip announced,
// until the table records it. There may have been no leader when that member stopped.
func (c *Cluster) relayCheckpoints(ctx context.Context) {
	for clock.Pause(ctx, relayEvery) {
		leader, led := c.raft.Leader()
		if !led {
			continue
		}

		for _, g := range c.gossip.Members() {
			if g.Self || !g.Meta.Flags.Has(gossip.FlagCheckpointed) {
				continue
			}

			if m := c.record(g.Node); m.Start == g.Start && !m.Fenced {
				if err := c.reportCheckpoint(ctx, leader, &request.NodeBody{Node: m.Node, Inc: m.Inc, Start: m.Start}); err != nil {
					c.cfg.Logger.DebugContext(ctx, "failed to report a checkpoint", "node", m.Name, "err", err)
				}
			}
		}
	}
}

// reportCheckpoint tells the leader that incarnation b.Inc has written a checkpoint. The field b.Start is that
// node's latest start token, as far as this node knows.
func (c *Cluster) reportCheckpoint(ctx context.Context, leader segue.NodeID, b *request.NodeBody) error {
	ctx, cancel := c.withCommits(ctx, dutyTimeout, fenceCommits)
	defer cancel()

	return request.OpCheckpointed.Tell(ctx, c, leader, b)
}
