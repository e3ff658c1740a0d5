package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/tidwall/redcon"

	"github.com/segue-cluster/segue/node"
)

const (
	pipelineGap = 20 * time.Millisecond  // silence after which a client's pipeline counts as complete
	linger      = 2 * time.Second        // for a client to read its last replies
	acceptPause = 100 * time.Millisecond // after a failed accept
)

// A frontend serves Redis clients. Whenever it closes a connection, it has answered every command
// that it applied, so a client can safely resend the unanswered ones to another node.
type frontend struct {
	node    *node.Node
	leaving <-chan struct{} // closed when the node starts to drain
	conns   sync.WaitGroup
}

// accept serves connections until ln is closed. They end with ctx at the latest.
func (f *frontend) accept(ctx context.Context, ln net.Listener) {
	for {
		switch conn, err := ln.Accept(); {
		case err == nil:
			f.conns.Go(func() { f.serve(ctx, conn) })
		case errors.Is(err, net.ErrClosed), ctx.Err() != nil:
			return
		default:
			time.Sleep(acceptPause) // out of file descriptors, for example
		}
	}
}

func (f *frontend) serve(ctx context.Context, conn net.Conn) {
	defer hangUp(conn)

	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now().Add(linger))
	})
	defer stop()

	buffered := bufio.NewReader(conn)
	in, out := redcon.NewReader(buffered), redcon.NewWriter(conn)
	s := &session{n: f.node}

	for !s.closing && ctx.Err() == nil {
		commands, err := in.ReadCommands()
		if err != nil {
			if !errors.Is(err, io.EOF) && !errors.As(err, new(net.Error)) {
				out.WriteAny(err) // a protocol error
			}

			s.closing = true
		}

		for _, c := range commands {
			if !s.closing {
				s.write(out, s.execute(ctx, c.Args))
			}
		}

		// A draining node still answers, but closes the connection between two pipelines so that the client
		// reconnects to another node. It checks for silence before it flushes the replies: a busy client sends its
		// next pipeline as soon as it has them, and would never appear silent.
		if f.draining() && !s.inMulti && silent(conn, buffered) {
			s.closing = true
		}

		if out.Flush() != nil {
			return
		}
	}
}

func (f *frontend) draining() bool {
	select {
	case <-f.leaving:
		return true
	default:
		return false
	}
}

// silent reports whether the client sends nothing for [pipelineGap].
func silent(conn net.Conn, in *bufio.Reader) bool {
	_ = conn.SetReadDeadline(time.Now().Add(pipelineGap))
	_, err := in.Peek(1)
	_ = conn.SetReadDeadline(time.Time{})

	return err != nil
}

// hangUp closes the sending side of conn, and waits up to [linger] for the client to close before it closes the
// rest. Closing with unread input would reset the connection, which can discard replies that are still on their
// way.
func hangUp(conn net.Conn) {
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = conn.SetReadDeadline(time.Now().Add(linger))
		_, _ = io.Copy(io.Discard, conn)
	}

	_ = conn.Close()
}
