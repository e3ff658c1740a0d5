package follow

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/node/internal/eventlog"
	"github.com/segue-cluster/segue/node/internal/lifecycle"
	"github.com/segue-cluster/segue/node/internal/watch"
)

const (
	// RetryPause is the delay after a failed read.
	RetryPause = 500 * time.Millisecond
	// This limits a feed's concurrent reads outside its window, which share the process's mailbox with calls.
	maxCatchUps = 4
)

// A feed keeps a window at the end of a stream. It never waits for a follower.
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
	changed chan struct{} // closed after the next read that concerns followers at the end of the window
}

func newFeed(s *Service, t Topic) *feed {
	f := &feed{svc: s, topic: t, slots: make(chan struct{}, maxCatchUps)}
	f.status = status{read: make(chan struct{}), changed: make(chan struct{})}
	f.ctx, f.stop = context.WithCancel(context.Background()) //nolint:forbidigo // it must not keep the trace of its first follower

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
	f.mu.Lock()

	if err == nil {
		f.window.add(b, time.Now())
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

// look is [window.read] with the status at that moment.
func (f *feed) look(from eventlog.Start, list []Batch) (_ []Batch, inside bool, _ status) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	list, inside = f.window.read(from, list)

	return list, inside, f.status
}

// catchUp reads outside the window. Followers share a read only if they saw the same status, so
// that a change which the read misses is followed by another status.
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
