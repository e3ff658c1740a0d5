package watch

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// After a change, a [Reader] on another node sends its next read as a long poll, which waits at the owner. The
// next change then reaches it in one message instead of three: notification, query and reply. Notifications are
// still used for idle processes, and after any failure.
const (
	maxLongPollsSent = 512
	// Half of a connection's limit on concurrent requests. It exceeds maxLongPollsSent, because a poll that its
	// sender has canceled stays here until its timeout.
	maxLongPollsServed = 2048
	maxLongPollReply   = wire.MaxBulkFrame / 4
)

// The bodies of [OpReadNext]. They are part of the wire format.
type (
	// ReadNextRequest asks an owner to run a query once the process's version differs from Version.
	ReadNextRequest struct {
		Kind    string       `msgpack:"k"`
		Key     string       `msgpack:"y"`
		Version uint64       `msgpack:"v"`
		Query   handoff.Body `msgpack:"q"`
	}
	// ReadNextResponse has the query's reply, which reflects the process at Version or later.
	ReadNextResponse struct {
		Version uint64 `msgpack:"v"`
		Reply   []byte `msgpack:"r"`
	}
)

var errLongPollEnded = fmt.Errorf("the read must be repeated as a call: %w", segue.ErrRetry)

// mayLongPoll reports whether the next read can wait at the owner. Concurrent readers may exceed maxLongPollsSent
// a little.
func (w *Subscription) mayLongPoll() bool {
	addr := w.Request.Addr

	return w.active && w.known && w.moves == w.svc.Changes.shard(addr).moves.Load() &&
		w.svc.routeOf(addr).Owner != w.svc.Cluster.ID() && w.svc.longPollsSent.Load() < maxLongPollsSent
}

// longPoll is a [Caller] that waits for the next change.
func (w *Subscription) longPoll(ctx context.Context, q *router.Request) error {
	w.svc.longPollsSent.Add(1)
	defer w.svc.longPollsSent.Add(-1)

	runtime.Gosched() // let followers handle the result of the previous read first

	limited, cancel := context.WithTimeout(ctx, maxQueryInterval+peer.Timeout)
	defer cancel()

	request := &ReadNextRequest{Kind: q.Addr.Kind, Key: q.Addr.Key, Version: w.version, Query: q.Body}

	a, err := OpReadNext.Ask(limited, w.svc.Peers, w.svc.routeOf(q.Addr).Owner, request)
	if err != nil {
		w.active = false

		return w.svc.Router.Call(ctx, q)
	}

	w.version, q.Outcome.Reply.Body.Bytes = a.Version, a.Reply

	return nil
}

// OpReadNext is answered by [Service.ServeReadNext].
const OpReadNext = peer.Op[ReadNextRequest, ReadNextResponse](peer.MethodReadNext)

// ServeReadNext answers a long poll.
func (ws *Service) ServeReadNext(ctx context.Context, b *ReadNextRequest) (*ReadNextResponse, error) {
	addr := segue.Address{Kind: b.Kind, Key: b.Key}
	if err := addr.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	defer ws.longPollsServed.Add(-1)

	if ws.longPollsServed.Add(1) > maxLongPollsServed {
		return nil, errLongPollEnded
	}

	version, err := ws.nextVersion(ctx, addr, b.Version)
	if err != nil {
		return nil, err
	}

	q := ws.Router.Acquire()
	defer ws.Router.Release(q)

	q.Addr, q.Body = addr, b.Query
	q.ReadOnly = true

	err = ws.Router.Call(ctx, q)
	if err != nil || len(q.Outcome.Reply.Body.Bytes) > maxLongPollReply {
		return nil, errors.Join(errLongPollEnded, err)
	}

	return &ReadNextResponse{Version: version, Reply: q.Outcome.Reply.Body.Bytes}, nil
}

// nextVersion waits until a process of this node has another version than the given one.
func (ws *Service) nextVersion(ctx context.Context, addr segue.Address, seen uint64) (uint64, error) {
	next := ws.Changes.await(addr)
	defer ws.Changes.leave(addr, next)

	version, err := ws.version(addr)
	if err != nil || version != seen {
		return version, err
	}

	select {
	case <-next.over:
		if next.known {
			return next.version, nil
		}
	case <-time.After(maxQueryInterval):
	case <-ctx.Done():
	}

	return 0, errLongPollEnded
}
