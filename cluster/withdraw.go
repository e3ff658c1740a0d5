package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

const (
	withdrawTimeout = time.Second            // bounds [Cluster.Withdraw], which delays a checkpoint
	togetherWithin  = 500 * time.Millisecond // drains that begin within this time may belong to a stop of the whole cluster
)

// Withdraw tells the leader that this node has stopped serving for good, and is about to save its copies. The leader
// gives it no further shard, and suspends it if it has or is a mirror. No mirror of its shards can end then, and the
// log proves that they have all its acknowledged writes.
//
// Withdraw waits until this node and the stopping owners that it mirrors are suspended. An owner that still serves
// would end its mirror as soon as this node closes the stream.
func (c *Cluster) Withdraw(ctx context.Context) {
	if !c.stop.Apply(stopstate.Withdraw) {
		return
	}

	wake(c.wakeLease)

	if _, led := c.raft.Leader(); !led || !c.Joined() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()

	_ = c.machine.Until(ctx, func(t *ownership.Table) bool { // the copies are saved in any case
		if t.Serves(c.id, c.Inc()) && partnered(t, c.id) {
			return false
		}

		return !slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
			return s.Mirror.Node == c.id && t.Serves(s.Owner, s.OwnerInc) && t.Members[s.Owner].Draining
		})
	})
}

// partnered reports whether a node is the owner or the mirror of a mirrored shard.
func partnered(t *ownership.Table, node segue.NodeID) bool {
	return slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
		return s.Mirror.Session != 0 && (s.Owner == node || s.Mirror.Node == node)
	})
}

// gathering reports whether a drain began so recently that the whole cluster may be stopping. Moving the node's shards,
// mirrors or vote would then only leave fewer copies. If hosts run different releases that are not
// rejected, the drain is taken for part of a
// deploy. It runs on the leader.
func (c *Cluster) gathering(t *ownership.Table) bool {
	c.leaveMu.Lock()
	defer c.leaveMu.Unlock()

	if c.drains.observe(t) {
		c.drains.began = time.Now()
	}

	if time.Since(c.drains.began) >= togetherWithin {
		return false
	}

	releases, record := map[string]bool{}, rights.Read(t)

	for _, m := range t.Members {
		if m.Hosting && !m.Fenced && record.Of(&m).Standing != admin.Rejected {
			releases[m.Release] = true
		}
	}

	return len(releases) == 1 && slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Mirror.Session != 0 })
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
