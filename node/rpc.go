package node

import (
	"context"
	"fmt"
	"net"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/peer"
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

// peerHandlers maps each request of a peer to the component that answers it.
func (n *Node) peerHandlers() peer.Mux {
	return peer.Mux{
		peer.MethodCompare:     peer.Handle(n.preflight.ServeCompare),
		peer.MethodCount:       peer.Handle(n.preflight.ServeCount),
		peer.MethodRehearse:    peer.Handle(n.preflight.ServeRehearse),
		peer.MethodDryRun:      peer.HandleFrom(n.preflight.ServeDryRun),
		peer.MethodAnswers:     peer.Handle(n.preflight.ServeAnswers),
		peer.MethodReplay:      peer.HandleFrom(n.preflight.ServeReplay),
		peer.MethodMeasure:     peer.Handle(n.preflight.ServeMeasure),
		peer.MethodUnmeasured:  peer.Handle(n.preflight.ServeUnmeasured),
		peer.MethodRecall:      peer.Handle(n.recall.Serve),
		peer.MethodStored:      peer.Handle(n.preflight.ServeStored),
		peer.MethodCensus:      peer.Handle(n.rewriter.ServeCensus),
		peer.MethodRewrite:     peer.Handle(n.rewriter.ServeSlice),
		peer.MethodLoad:        peer.Handle(n.preflight.ServeLoad),
		peer.MethodHeadroom:    peer.Handle(n.preflight.ServeHeadroom),
		peer.MethodStore:       peer.Handle(n.preflight.ServeStore),
		peer.MethodTurns:       peer.Handle(n.gates.ServeTurns),
		peer.MethodRuns:        peer.Handle(n.gates.ServeRuns),
		peer.MethodGates:       peer.Handle(n.gates.ServeVerdict),
		peer.MethodVersion:     peer.HandleFrom(n.watches.ServeVersion),
		peer.MethodChanged:     peer.Handle(n.watches.ServeChanged),
		peer.MethodReadNext:    peer.Handle(n.watches.ServeReadNext),
		peer.MethodWithdraw:    peer.Handle(n.router.ServeWithdrawal),
		peer.MethodKeys:        peer.Handle(n.scanner.Serve),
		peer.MethodLeave:       peer.HandleFrom(n.serveLeave),
		peer.MethodWaiver:      peer.HandleFrom(n.compat.ServeWaiver),
		peer.MethodChunk:       peer.Handle(n.host.ServeChunk),
		peer.MethodHooks:       peer.Handle(n.hooks.ServeOffer),
		peer.MethodBackup:      peer.HandleFrom(n.backups.Serve),
		peer.MethodOutboxes:    peer.Handle(n.surveyor.Serve),
		peer.MethodStranded:    peer.Handle(n.compat.ServeStranded),
		peer.MethodFaultCounts: peer.HandleFrom(n.api.ServeFaultCounts),
		peer.MethodStalls:      peer.HandleFrom(n.monitor.Serve),
		peer.MethodFaults:      peer.Handle(n.api.ServeFaults),
		peer.MethodAbandon:     nil, // only older versions serve it
		peer.MethodAdmitted:    peer.Handle(n.retainer.ServeAdmitted),
		peer.MethodRetained:    peer.Handle(n.retainer.Serve),
		peer.MethodProtection:  peer.Handle(n.serveProtection),
		peer.MethodRank:        peer.Handle(n.api.ServeRank),
		peer.MethodDeadSenders: peer.Handle(n.api.ServeDeadSenders),
	}
}
