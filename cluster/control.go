package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/wire"
)

// handleRequests registers the handler of each operation.
func (c *Cluster) handleRequests() {
	request.OpStatus.Handle(c.mux, c.serveStatus)
	request.OpPropose.Handle(c.mux, c.serveProposal)
	request.OpJoin.Handle(c.mux, c.serveJoin)
	request.OpRenew.Handle(c.mux, c.grantFor)
	request.OpCertify.Handle(c.mux, c.recordDeath)
	request.OpLeave.Handle(c.mux, c.release)
	request.OpAsk.Handle(c.mux, c.asked)
	request.OpLeases.Handle(c.mux, c.serveLeases)
	request.OpMember.Handle(c.mux, c.member)
	request.OpForceLeave.Handle(c.mux, c.forceLeave)
	request.OpCookie.Handle(c.mux, c.changeCookie)
	request.OpTransfer.Handle(c.mux, c.transfer)
	request.OpRemove.Handle(c.mux, c.remove)
	request.OpCounts.Handle(c.mux, c.countsOfAll)
	request.OpPromise.Handle(c.mux, c.joiner.askedPromise)
	request.OpProfile.Handle(c.mux, c.profiles.record)
	request.OpResign.Handle(c.mux, c.releaseVote)
	request.OpCheckpointed.Handle(c.mux, c.checkpointed)
	request.OpLogEnd.Handle(c.mux, c.serveLogEnd)
	request.OpRecover.Handle(c.mux, c.serveRecovery)
	request.OpPull.Handle(c.mux, c.relayLog)
	request.OpGeneration.Handle(c.mux, c.serveGeneration)
	request.OpPredecessor.Handle(c.mux, witness{c}.predecessorOf)
	request.OpRestarted.Handle(c.mux, c.recordRestart)
	request.OpLeaderDied.Handle(c.mux, elector{c}.leaderDied)
	request.OpCampaign.Handle(c.mux, elector{c}.campaign)
	request.OpRewound.Handle(c.mux, c.recordRewind)
	request.OpProbeDisk.Handle(c.mux, c.disks.serveProbe)
	request.OpJoining.Handle(c.mux, c.serveJoining)
	request.OpMissing.Handle(c.mux, c.serveMissing)
	request.OpConnects.Handle(c.mux, c.serveConnects)
	request.OpClaim.Handle(c.mux, c.serveClaim)
}

// Control handles a control request from another node. It may block until ctx is done. Errors
// are encoded in the response.
func (c *Cluster) Control(ctx context.Context, from segue.NodeID, body []byte) []byte {
	a := c.mux.Serve(ctx, from, body)
	if a.Code != "" {
		a.Leader, _ = c.raft.Leader()
	}

	b, _ := wire.Marshal(&a) // its types always encode

	return b
}

// RoundTrip implements [request.Carrier].
func (c *Cluster) RoundTrip(ctx context.Context, node segue.NodeID, body []byte) ([]byte, error) {
	if node == c.id {
		return c.Control(ctx, node, body), nil
	}

	t, answer, err := c.Peers.Do(ctx, time.Time{}, node, wire.Request, body)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", node, err)
	}

	if t != wire.Answer {
		return nil, fmt.Errorf("node %s responded %s: %w", node, t, segue.ErrUnsupported)
	}

	return answer, nil
}
