package watch

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/calls/router"
)

// A Caller runs a read-only request, and leaves the bytes of the reply in its outcome.
type Caller func(context.Context, *router.Request) error

// A Reader reads a process for [Service.Repeat].
type Reader interface {
	// Read makes one call, and reports whether it must be called again without waiting for a change.
	Read(ctx context.Context, call Caller) (again bool)
	// Fail reports that changes cannot be observed, until the next Read.
	Fail(err error)
}

// Repeat has r read a process now and whenever it may have changed, until ctx ends or the node stops.
// A read is canceled and repeated if the process gets another owner.
func (ws *Service) Repeat(ctx context.Context, addr segue.Address, r Reader) {
	w := &Subscription{svc: ws, Request: &router.Request{Addr: addr}, reader: r, hurry: make(chan struct{}, 1)}

	ws.subscriptions.join(w) // so that [Service.monitor] probes the owner and reports faults
	defer ws.subscriptions.leave(w)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	go func() { // cancel when the node stops, or a read in progress would last until its deadline
		select {
		case <-ws.Lifecycle.Stopped:
			cancel()
		case <-ctx.Done():
		}
	}()

	for ctx.Err() == nil && ws.Lifecycle.Err() == nil {
		w.read(ctx)
	}

	if err := ws.Lifecycle.Err(); err != nil {
		r.Fail(err)
	}
}

// read waits for a change and calls the reader, or reports a fault and waits for its end.
func (w *Subscription) read(ctx context.Context) {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	defer func() { w.known = w.known && ctx.Err() == nil }()

	fault := w.link.current(interrupt)
	if fault != nil {
		w.reader.Fail(fault)

		select {
		case <-w.svc.Lifecycle.Stopped:
		case <-ctx.Done():
		}

		return
	}

	call := w.longPoll

	if !w.mayLongPoll() {
		known, version := w.known, w.version

		w.await(ctx)
		w.active = known && w.version != version
		call = w.svc.Router.Call
	}

	w.begun.Add(1)

	for again := true; again && ctx.Err() == nil; {
		again = w.reader.Read(ctx, call)
		call = w.svc.Router.Call
	}
}
