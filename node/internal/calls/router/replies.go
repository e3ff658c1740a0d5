package router

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/base/syncmap"
)

// replySizes predicts the replies of writes, because a write can be refused only before it runs. The zero value is empty.
type replySizes struct {
	used   atomic.Bool
	recent syncmap.Map // messageID -> bytes; only for messages with large replies
}

type messageID struct{ kind, name string }

func (s *replySizes) expected(q *Request) int {
	if !s.used.Load() {
		return 0
	}

	value, _ := s.recent.Load(messageID{q.Addr.Kind, q.Body.Name})
	bytes, _ := value.(int)

	return bytes
}

// observe raises the prediction at once, and lowers it by at most half.
func (s *replySizes) observe(q *Request, bytes int) {
	id, before := messageID{q.Addr.Kind, q.Body.Name}, s.expected(q)
	bytes = max(bytes, before/2)

	switch {
	case membudget.ReplyCopies*bytes > membudget.Allowance:
		s.used.Store(true)
		s.recent.Store(id, bytes)
	case before > 0:
		s.recent.Delete(id)
	}
}

// tryWithinMemory is [Router.try], and claims the reply if the request has a claim.
func (rt *Router) tryWithinMemory(ctx context.Context, q *Request, req *handoff.Request, hint segue.NodeID) error {
	if q.Memory == nil {
		return rt.try(ctx, q, req, hint)
	}

	if err := rt.expectReply(q); err != nil {
		return err
	}

	err := rt.try(ctx, q, req, hint)
	if err == nil {
		rt.claimReply(q)
	}

	return err
}

// expectReply returns an error if a request must not be sent now, because its reply would not fit.
func (rt *Router) expectReply(q *Request) (err error) {
	if q.ReadOnly {
		// A query does not keep the memory, which a local owner needs to produce the reply.
		probe := membudget.Claim{Pool: q.Memory.Pool}
		err = probe.AdmitReply(membudget.ReplyCopies * q.refusedReply)
		probe.Release()
	} else if q.first.IsZero() { // no earlier attempt can have run
		err = q.Memory.AdmitReply(membudget.ReplyCopies * rt.replies.expected(q))
	}

	if err != nil {
		return fmt.Errorf("%s: %w", q.Addr, err)
	}

	return nil
}

// claimReply claims the memory of the reply in q.Outcome, or drops the reply. A query is then refused. A write has run, so
// it ends like one whose reply is too large to be cached.
func (rt *Router) claimReply(q *Request) {
	o := &q.Outcome
	size := len(o.Reply.Body.Bytes)

	switch {
	case o.Redirect || o.Refusal != "":
	case q.ReadOnly:
		q.refusedReply = 0

		if err := q.Memory.AdmitReply(membudget.ReplyCopies * size); err != nil {
			q.refusedReply, o.Reply = size, handoff.Reply{}
			o.Refusal, o.Detail = segue.CodeOf(err), fmt.Sprintf("%s: %v", q.Addr, err)
		}
	case o.Reply.Code == "":
		rt.replies.observe(q, size)

		if q.Memory.Overdraw(membudget.ReplyCopies*size) != nil {
			o.Reply = handoff.Reply{Code: segue.ErrTooLarge.Code(), Detail: fmt.Sprintf(
				"%s: node %s has no memory for the reply of %d bytes; a retry with the same request ID fetches it", q.Addr, rt.Name, size)}
		}
	}
}
