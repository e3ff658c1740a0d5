package handoff

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

// connect sends HELLO to the target and returns its answer. If an abort would end the shard's mirror, it tries again until the target
// is known to be at fault.
func (x *session) connect(ctx context.Context, hello []byte) (*resumableConn, frame.WelcomeBody, error) {
	for retry := false; ; retry = true {
		l, answer, err := x.tryConnect(ctx, hello, retry)

		switch {
		case err == nil && retry && answer.Refused == "" && len(answer.Shards) == 0:
			l.end(nil)

			return nil, answer, errRefused
		case err == nil:
			return l, answer, nil
		case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, segue.ErrUnsupported), errors.Is(err, segue.ErrBadRequest):
			return nil, answer, err
		case !x.toMirror(), x.d.cfg.Blame(ctx, x.to) != nil, !clock.Pause(ctx, blamePause):
			return nil, answer, err
		}
	}
}

func (x *session) tryConnect(ctx context.Context, hello []byte, retry bool) (*resumableConn, frame.WelcomeBody, error) {
	ctx, cancel := context.WithTimeout(ctx, x.d.cfg.OpenTimeout+x.d.cfg.DiskAllowance())
	defer cancel()

	l, err := x.sendHello(ctx, hello, retry)
	if err != nil {
		return nil, frame.WelcomeBody{}, err
	}

	answer, err := readWelcome(l)
	if err != nil {
		l.end(nil)
	}

	return l, answer, err
}

// sendHello returns a connection on which WELCOME will arrive. If an earlier HELLO has reached the target, that stream is resumed.
func (x *session) sendHello(ctx context.Context, hello []byte, retry bool) (*resumableConn, error) {
	deadline, _ := ctx.Deadline()

	if retry {
		conn, _, err := x.dialAgain(ctx, 0)
		if err == nil {
			l := newResumableConn(conn, time.Until(deadline))
			l.sent.Add(hello)
			l.next = l.sent.End

			return l, nil
		}

		if !errors.Is(err, errRefused) {
			return nil, err
		}
	}

	conn, err := x.d.cfg.Dial(ctx, x.to.Node)
	if err != nil {
		return nil, err // the error already names the peer
	}

	l := newResumableConn(conn, time.Until(deadline))
	if _, err := l.Write(hello); err != nil {
		l.end(nil)

		return nil, fmt.Errorf("hello: %w", err)
	}

	return l, nil
}

func readWelcome(l *resumableConn) (frame.WelcomeBody, error) {
	t, payload, err := l.frame()
	if err != nil {
		return frame.WelcomeBody{}, fmt.Errorf("welcome: %w", err)
	}

	if t != wire.Welcome {
		return frame.WelcomeBody{}, fmt.Errorf("the target responded to HELLO with %s: %w", t, segue.ErrUnsupported)
	}

	return frame.DecodeBody[frame.WelcomeBody](t, payload)
}

// toMirror reports whether the session moves a shard to its mirror, and [Config].Blame can judge that node.
func (x *session) toMirror() bool {
	return !x.pairs && x.d.cfg.Blame != nil && slices.ContainsFunc(x.shards, func(shard segue.ShardID) (is bool) {
		x.d.Inspect(shard, func(r *Replica) { is = r.BorrowView().Mirror == x.to })

		return is
	})
}
