package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The pause between two reports of a predecessor's death grows by predecessorStep each time, up to a second.
const predecessorStep = 5 * time.Millisecond

// certifyPredecessor reports the death of this node's previous run until this run has joined. It keeps trying,
// because the leader may change, and because the kernel may free a large heap before it releases the lock.
func (w witness) certifyPredecessor(ctx context.Context) {
	c := w.c
	if !c.locks.held() && c.locks.simulated == nil {
		return
	}

	for try := 0; !c.Joined() && clock.Pause(ctx, min(time.Duration(try)*predecessorStep, time.Second)); try++ {
		peers := slices.DeleteFunc(c.gossip.Members(), func(m gossip.Member) bool {
			return !inCluster(m) || m.Node == c.id || m.Name == c.cfg.Name
		})
		if len(peers) == 0 {
			continue
		}

		if err := w.reportPredecessor(ctx, peers[try%len(peers)].Node); err != nil {
			c.cfg.Logger.DebugContext(ctx, "failed to confirm the death of this node's previous run", "err", err)
		}
	}
}

// reportPredecessor asks a peer for this node's previous run, because this node has no table yet, and reports that
// run if its lock proves its death.
func (w witness) reportPredecessor(ctx context.Context, peer segue.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	p, err := request.OpPredecessor.Ask(ctx, w.c, peer, &request.NameBody{Name: w.c.cfg.Name.String()})

	switch {
	case err != nil || p.Run.Inc == 0 || p.Leader.IsZero() || !w.isDead(ctx, &p.Run):
		return err
	case p.Leader == p.Run.Node && !w.c.raft.IsLeader():
		return request.OpLeaderDied.Tell(ctx, w.c, peer, &p.Run)
	}

	defer wake(w.c.joiner.retry)

	if p.Run.Node == w.c.id {
		// The Join will end that incarnation. A fence could reassign shards that this data directory still holds.
		return request.OpRestarted.Tell(ctx, w.c, p.Leader, &p.Run)
	}

	return request.OpCertify.Tell(ctx, w.c, p.Leader, &p.Run)
}

// predecessorOf handles [request.OpPredecessor]. A node's predecessor is the live member with its ID, or else one with its
// name and no data directory.
func (w witness) predecessorOf(_ context.Context, node segue.NodeID, b *request.NameBody) (*request.PredecessorBody, error) {
	p := &request.PredecessorBody{}
	p.Leader, _ = w.c.raft.Leader()

	w.c.machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			namesake := m.Name == b.Name && !m.Durable && p.Run.Node != node
			if !m.Fenced && (id == node || namesake) {
				p.Run = request.NodeBody{Node: id, Inc: m.Inc, Start: m.Start}
			}
		}
	})

	return p, nil
}
