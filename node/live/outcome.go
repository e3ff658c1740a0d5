package live

import (
	"context"
	"errors"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// quietSuccess is when a subscription that has had nothing to deliver counts as a success.
const quietSuccess = 2 * time.Second

// entryPoint returns the name under which the gates of a rollout count a request, and whether this release exposes it.
func (s *socket) entryPoint(f *frame) (name string, exposed bool) {
	name = f.Kind + "." + f.Name
	if f.Op == opFollow {
		name = f.Kind + "." + f.Stream
	}

	exposed = s.h.endpoints[name] != nil
	if f.Op == opWatch {
		name += " (watch)"
	}

	return name, exposed
}

// count reports a request to the gates. The run describes it as it is without an error.
func (s *socket) count(f *frame, run routestats.Run, err error) {
	name, exposed := s.entryPoint(f)
	run.Key, run.Lasts = f.Key, true // a call too is authorized by the cookies of its socket's handshake

	if router.Unserved(err) { // a process is on the other release
		return
	}

	if err != nil {
		e := redact(err)
		if errors.Is(err, context.Canceled) || leavesNode(err) || (e.Login != "" && e.Retry) { // the page is gone, or sends it again
			return
		}

		run.Outcome, run.Error = paired.Rejected, string(e.Code)+": "+e.Message

		if p, ok := errors.AsType[*panicError](err); ok {
			run.Outcome, run.Error = paired.Failed, p.text
			run.Panicked = true
		} else if e.Unknown || e.Code == segue.ErrInternal.Code() || e.Code == segue.ErrHandler.Code() {
			run.Outcome = paired.Failed
		}
	}

	if !exposed {
		run.Outcome = paired.Removed
	}

	routestats.CountLive(s.request, name, run)
}

// countCall reports a call that began at some time.
func (s *socket) countCall(f *frame, began time.Time, reply []byte, err error) {
	run := routestats.Run{Took: time.Since(began)}
	if reply == nil {
		run.Outcome = paired.Empty
	}

	s.count(f, run, err)
}

// started reports the first result of a subscription.
func (sub *subscription) started(ctx context.Context, o paired.Outcome, err error) {
	if ctx.Err() == nil && !sub.counted.Swap(true) {
		sub.socket.count(sub.request, routestats.Run{Outcome: o}, err)
	}
}
