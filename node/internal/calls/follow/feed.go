package follow

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
)

const (
	// RetryPause is the delay after a failed read.
	RetryPause = 500 * time.Millisecond
	// This limits a feed's concurrent reads for followers outside its window. Such reads compete with calls for
	// the process's mailbox.
	maxCatchUps = 4
)

// A feed fetches the new events of a stream once for all followers on this node, and keeps the latest in a buffer,
// its window. It never waits for a follower.
type feed struct {
	svc       *Service
	topic     Topic
	ctx       context.Context // ends with the last follower
	stop      context.CancelFunc
	followers int // guarded by the lock of the service

	catchUps singleflight.Group
	slots    chan struct{}

	mu     sync.RWMutex // guards the fields below, which only the feed's goroutine changes
	window window
	status status
}

// A status is the outcome of a feed's latest read.
type status struct {
	reads   uint64
	err     error
	read    chan struct{} // closed after the next read
	changed chan struct{} // closed after the next read that brings items, fails, or ends a failure
}

func newFeed(s *Service, t Topic) *feed {
	f := &feed{svc: s, topic: t, slots: make(chan struct{}, maxCatchUps)}
	f.status = status{read: make(chan struct{}), changed: make(chan struct{})}
	f.ctx, f.stop = context.WithCancel(context.Background()) //nolint:forbidigo // a shared feed must not inherit one follower's trace

	if t.anchored {
		f.window.end = eventlog.Position{}.Toggle(0) // makes the first read return an anchored position
	}

	return f
}

// Read implements [watch.Reader].
func (f *feed) Read(ctx context.Context, call watch.Caller) (again bool) {
	b, more, err := f.svc.fetch(ctx, call, f.topic, f.window.next())
	if ctx.Err() != nil {
		return false
	}

	f.publish(b, err)

	if err == nil || errors.Is(err, segue.ErrNotFound) || errors.Is(err, lifecycle.ErrStopped) {
		return more
	}

	return clock.Pause(ctx, RetryPause)
}

// Fail implements [watch.Reader].
func (f *feed) Fail(err error) { f.publish(Batch{}, err) }

func (f *feed) publish(b Batch, err error) {
	maxBytes := windowBytes
	if f.svc.Memory.Level() >= memlimit.Crowded {
		maxBytes = crowdedWindowBytes
	}

	f.mu.Lock()

	if err == nil {
		f.window.add(b, time.Now(), maxBytes)
	}

	was := f.status
	f.status = status{reads: was.reads + 1, err: err, read: make(chan struct{}), changed: was.changed}

	if err != nil || was.err != nil || len(b.Items) > 0 {
		f.status.changed = make(chan struct{})

		defer close(was.changed)
	}

	f.mu.Unlock()
	close(was.read)
}

// look appends the window's batches after from to list, and reports whether from is inside the window. It also
// returns the feed's status at that moment.
func (f *feed) look(from eventlog.Start, list []Batch) (_ []Batch, inside bool, _ status) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	list, inside = f.window.read(from, list)

	return list, inside, f.status
}

// catchUp reads from the owner for a follower outside the window. Followers share a read only if they saw the same
// status. Otherwise a follower could join a read that began before the latest event, miss that event, and wait for
// a notification that has already been given.
func (f *feed) catchUp(ctx context.Context, from eventlog.Start, seen status) (Batch, error) {
	result := f.catchUps.DoChan(fmt.Sprint(from, seen.reads), func() (any, error) {
		f.slots <- struct{}{}
		defer func() { <-f.slots }()

		b, _, err := f.svc.fetch(f.ctx, f.svc.Router.Call, f.topic, from)

		return b, err
	})

	select {
	case r := <-result:
		return r.Val.(Batch), r.Err
	case <-f.svc.Router.Lifecycle.Stopped:
		return Batch{}, lifecycle.ErrStopped
	case <-ctx.Done():
		return Batch{}, context.Cause(ctx)
	}
}
