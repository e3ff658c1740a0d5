package joinleave

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The pause between two reports of a predecessor's death grows by predecessorStep each time, up to a second.
const predecessorStep = 5 * time.Millisecond

// certifyPredecessor reports the death of this node's previous run until this run has joined. It keeps trying,
// because the leader may change, and because the kernel may free a large heap before it releases the lock.
func (s *Subsystem) certifyPredecessor(ctx context.Context) {
	if !s.local.Locks.Held() && s.local.Locks.Simulated == nil {
		return
	}

	for try := 0; !s.local.Joined() && clock.Pause(ctx, min(time.Duration(try)*predecessorStep, time.Second)); try++ {
		peers := slices.DeleteFunc(s.local.Gossip.Members(), func(m gossip.Member) bool {
			return !local.InCluster(m) || m.Node == s.local.ID || m.Name == s.cfg.Name
		})
		if len(peers) == 0 {
			continue
		}

		if err := s.reportPredecessor(ctx, peers[try%len(peers)].Node); err != nil {
			s.cfg.Logger.DebugContext(ctx, "failed to confirm the death of this node's previous run", "err", err)
		}
	}
}

// reportPredecessor asks a peer for this node's previous run, because this node has no table yet, and reports that
// run if its lock proves its death.
func (s *Subsystem) reportPredecessor(ctx context.Context, peer segue.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()

	p, err := request.OpPredecessor.Ask(ctx, s.local, peer, &request.NameBody{Name: s.cfg.Name.String()})

	switch {
	case err != nil || p.Run.Inc == 0 || p.Leader.IsZero() || !s.local.IsDead(ctx, &p.Run):
		return err
	case p.Leader == p.Run.Node && !s.local.Raft.IsLeader():
		return request.OpLeaderDied.Tell(ctx, s.local, peer, &p.Run)
	}

	defer local.Wake(s.joiner.retry)

	if p.Run.Node == s.local.ID {
		// The Join will end that incarnation. A fence could reassign shards that this data directory still holds.
		return request.OpRestarted.Tell(ctx, s.local, p.Leader, &p.Run)
	}

	return request.OpCertify.Tell(ctx, s.local, p.Leader, &p.Run)
}

// predecessorOf handles [request.OpPredecessor]. A node's predecessor is the live member with its ID, or else one with its
// name and no data directory.
func (s *Subsystem) predecessorOf(_ context.Context, node segue.NodeID, b *request.NameBody) (*request.PredecessorBody, error) {
	p := &request.PredecessorBody{}
	p.Leader, _ = s.local.Raft.Leader()

	s.local.Machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			namesake := m.Name == b.Name && !m.Durable && p.Run.Node != node
			if !m.Fenced && (id == node || namesake) {
				p.Run = request.NodeBody{Node: id, Inc: m.Inc, Start: m.Start}
			}
		}
	})

	return p, nil
}
