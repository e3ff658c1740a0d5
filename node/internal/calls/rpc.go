package calls

import (
	"context"
	"net"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/wire"
)

// ServeRPC serves the calls and requests of one peer.
func (s *Subsystem) ServeRPC(ctx context.Context, conn net.Conn, remote segue.NodeID) {
	c, err := rpc.NewConn(conn, rpc.Config{Logger: s.core.Log, Memory: s.core.Memory.Requests, Handler: func(
		ctx context.Context, t wire.FrameType, body []byte, reply func(wire.FrameType, []byte),
	) {
		if t == wire.Call {
			s.Router.ServeCall(ctx, body, reply)

			return
		}

		request := append([]byte(nil), body...)
		s.core.Jobs.Background.Go(func() { reply(wire.Answer, s.core.Cluster.Control(ctx, remote, request)) })
	}})
	if err != nil {
		s.core.Log.ErrorContext(ctx, "failed to serve a peer", "err", err)

		return
	}

	if err := c.Run(ctx); err != nil {
		s.core.Log.DebugContext(ctx, "peer connection closed", "peer", remote, "err", err)
	}
}
