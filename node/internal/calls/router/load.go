package router

import (
	"context"
	"errors"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// loadOnMiss handles a query that found no process: it has the kind's loader create the process, and repeats the
// query. Any other failure is returned unchanged.
func (rt *Router) loadOnMiss(ctx context.Context, q *Request, failure error) error {
	k := rt.Kinds[q.Addr.Kind]
	if !q.ReadOnly || k == nil || k.Load == nil || k.Handlers[q.Body.Name] == nil {
		return failure
	}

	for errors.Is(failure, segue.ErrNotFound) { // the process may end between the load and the query
		if err := rt.load(ctx, k, q); errors.Is(err, segue.ErrUnknownMessage) {
			break // the owner's release has no loader
		} else if err != nil {
			return err
		}

		failure = rt.sendNow(ctx, q)
	}

	return failure
}

func (rt *Router) load(ctx context.Context, k *kind.Kind, query *Request) error {
	q := rt.Acquire()
	q.Addr = query.Addr
	q.Body = handoff.Body{Name: host.LoadMessage}
	q.Callers = query.Callers
	q.until = query.until
	q.waited = min(time.Since(query.began), handoff.Retention/4) // the owner shares any lookup that began after the query

	err := rt.sendNow(ctx, q)
	if o := &q.Outcome; o.Refusal == segue.ErrHandler.Code() {
		err = kind.ReplyError(rt.Kinds, k.Name, &handoff.Reply{Code: o.Refusal, Body: handoff.Body{Bytes: []byte(o.Detail)}})
	}

	rt.Release(q)

	return err
}

// sendNow sends a request in the time that is left of its deadline.
func (rt *Router) sendNow(ctx context.Context, q *Request) error {
	q.began = time.Now()
	if ctx.Err() != nil || !q.began.Before(q.until) {
		return rt.deadlineExceeded(ctx, q, errNotSent, nil)
	}

	return rt.send(ctx, q)
}
