package node

import (
	"context"
	"fmt"
	"net"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/keyscan"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/api"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
	"github.com/segue-cluster/segue/node/internal/operate/health"
	"github.com/segue-cluster/segue/node/internal/operate/rewrite"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
)

// serveRPC serves the calls and requests of one peer.
func (n *Node) serveRPC(ctx context.Context, conn net.Conn, remote segue.NodeID) {
	c, err := rpc.NewConn(conn, rpc.Config{Logger: n.log, Handler: func(
		ctx context.Context, t wire.FrameType, body []byte, reply func(wire.FrameType, []byte),
	) {
		if t == wire.Call {
			n.router.ServeCall(ctx, remote, body, reply)

			return
		}

		request := append([]byte(nil), body...)
		n.background.Go(func() { reply(wire.Answer, n.cluster.Control(ctx, remote, request)) })
	}})
	if err != nil {
		n.log.ErrorContext(ctx, "failed to serve a peer", "err", err)

		return
	}

	if err := c.Run(ctx); err != nil {
		n.log.DebugContext(ctx, "peer connection closed", "peer", remote, "err", err)
	}
}

// servePeer answers a request from another node.
func (n *Node) servePeer(ctx context.Context, from segue.NodeID, b []byte) ([]byte, error) {
	if err := n.lifecycle.WaitFor(ctx, peer.Timeout/2); err != nil {
		return nil, fmt.Errorf("node %s has not started yet: %w", n.name, err)
	}

	return n.mux.Serve(ctx, from, b)
}

// handlePeers registers the component that answers each request of a peer.
func (n *Node) handlePeers(m *peer.Mux) {
	preflight.OpCompare.Handle(m, n.preflight.ServeCompare)
	preflight.OpCount.Handle(m, n.preflight.ServeCount)
	preflight.OpRehearse.Handle(m, n.preflight.ServeRehearse)
	preflight.OpDryRun.HandleFrom(m, n.preflight.ServeDryRun)
	preflight.OpAnswers.Handle(m, n.preflight.ServeAnswers)
	preflight.OpReplay.HandleFrom(m, n.preflight.ServeReplay)
	preflight.OpMeasure.Handle(m, n.preflight.ServeMeasure)
	preflight.OpUnmeasured.Handle(m, n.preflight.ServeUnmeasured)
	recall.OpRecall.Handle(m, n.recall.Serve)
	preflight.OpStored.Handle(m, n.preflight.ServeStored)
	rewrite.OpCensus.Handle(m, n.rewriter.ServeCensus)
	rewrite.OpRewrite.Handle(m, n.rewriter.ServeSlice)
	preflight.OpLoad.Handle(m, n.preflight.ServeLoad)
	preflight.OpHeadroom.Handle(m, n.preflight.ServeHeadroom)
	preflight.OpStore.Handle(m, n.preflight.ServeStore)
	gates.OpTurns.Handle(m, n.gates.ServeTurns)
	gates.OpRuns.Handle(m, n.gates.ServeRuns)
	gates.OpGates.Handle(m, n.gates.ServeVerdict)
	watch.OpVersion.HandleFrom(m, n.watches.ServeVersion)
	watch.OpChanged.Handle(m, n.watches.ServeChanged)
	watch.OpReadNext.Handle(m, n.watches.ServeReadNext)
	router.OpWithdraw.Handle(m, n.router.ServeWithdrawal)
	keyscan.OpKeys.Handle(m, n.scanner.Serve)
	api.OpLeave.HandleFrom(m, n.serveLeave)
	preflight.OpWaiver.HandleFrom(m, n.compat.ServeWaiver)
	peer.OpChunk.Handle(m, n.host.ServeChunk)
	hooks.OpHooks.Handle(m, n.hooks.ServeOffer)
	backup.OpBackup.HandleFrom(m, n.backups.Serve)
	outbox.OpOutboxes.Handle(m, n.surveyor.Serve)
	preflight.OpStranded.Handle(m, n.compat.ServeStranded)
	api.OpFaultCounts.HandleFrom(m, n.api.ServeFaultCounts)
	health.OpStalls.HandleFrom(m, n.monitor.Serve)
	api.OpFaults.Handle(m, n.api.ServeFaults)
	retain.OpAdmitted.Handle(m, n.retainer.ServeAdmitted)
	retain.OpRetained.Handle(m, n.retainer.Serve)
	api.OpProtection.Handle(m, n.serveProtection)
	api.OpRank.Handle(m, n.api.ServeRank)
	api.OpDeadSenders.Handle(m, n.api.ServeDeadSenders)
}
