package follow

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

// Follow yields the items of a topic until ctx ends or the node stops. Each yielded slice is valid only until the
// next iteration. An error that persists is yielded only once, and following continues after it.
func (s *Service) Follow(ctx context.Context, t Topic, from eventlog.Start) iter.Seq2[[]Batch, error] {
	t.anchored = from.After.Anchored()

	return func(yield func([]Batch, error) bool) {
		f := follower{feed: s.join(t), from: from}
		defer s.leave(f.feed)
		defer f.release()

		for {
			list, err := f.next(ctx)
			if ctx.Err() != nil || !yield(list, err) || errors.Is(err, lifecycle.ErrStopped) {
				return
			}
		}
	}
}

// A follower is the state of one call of Follow. It keeps only its position, and reads the items from a feed that
// all followers of the topic share.
type follower struct {
	feed     *feed
	from     eventlog.Start
	list     []Batch
	reported error  // the last error yielded; nil after a successful read
	checked  uint64 // the feed's read whose view of the process's existence the follower's own read has confirmed; 0 for none
	awaited  bool   // the process did not exist yet, so the follower must get its events from the first
}

// next waits for items or a new error.
func (f *follower) next(ctx context.Context) ([]Batch, error) {
	for ctx.Err() == nil {
		changed, err := f.poll(ctx)
		if !f.claim() {
			clock.Pause(ctx, RetryPause)

			continue
		}

		if len(f.list) > 0 {
			f.from, f.reported = eventlog.Start{After: f.list[len(f.list)-1].end()}, nil

			return f.list, nil
		}

		repeated := SameError(err, f.reported)
		f.reported = err
		f.awaited = f.awaited || errors.Is(err, segue.ErrNotFound)

		switch {
		case err != nil && !repeated:
			return nil, err
		case changed == nil:
			clock.Pause(ctx, RetryPause)
		default:
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}

	return nil, context.Cause(ctx)
}

// claim claims the memory of the batches in f.list, and drops those that do not fit. It reports false if it dropped all.
func (f *follower) claim() bool {
	for i := range f.list {
		b := &f.list[i]
		if f.feed.topic.Typed { // each follower renders its own view of the events
			b.memory = f.feed.svc.claimFor(b)
		}

		if b.memory.Enter() != nil {
			f.list = slices.Delete(f.list, i, len(f.list))

			return i > 0
		}
	}

	return true
}

// release empties f.list, and ends its claims.
func (f *follower) release() {
	for i := range f.list {
		f.list[i].memory.Leave()
	}

	f.list = slices.Delete(f.list, 0, len(f.list))
}

// poll fills f.list. If the list stays empty, the returned channel signals when to poll again. The channel is nil
// if the follower's own read from the owner failed.
func (f *follower) poll(ctx context.Context) (<-chan struct{}, error) {
	f.release()

	list, inside, seen := f.feed.look(f.from, f.list)
	f.list = list

	missing := errors.Is(seen.err, segue.ErrNotFound)

	switch {
	case len(list) > 0, seen.reads == 0:
		return seen.read, nil
	case missing && f.checked == 0: // the process may have been created since the feed's read
	case missing && !inside && f.checked != seen.reads: // it may have ended with events that the follower lacks
	case inside, seen.err != nil:
		return seen.changed, seen.err
	}

	from := f.from
	from.Oldest = from.Oldest && !f.awaited

	b, err := f.feed.catchUp(ctx, from, seen)

	f.checked = 0
	if err != nil || seen.err == nil {
		f.checked = seen.reads
	}

	if missing && errors.Is(err, segue.ErrNotFound) {
		return seen.changed, err
	}

	if err != nil {
		return nil, err
	}

	if f.from.Oldest || len(b.Items) > 0 {
		f.list = append(f.list, b)
	}

	return seen.read, nil
}

// SameError reports whether err repeats an earlier error, and so need not be reported to a follower.
func SameError(err, earlier error) bool {
	if err == nil || earlier == nil {
		return false
	}

	return segue.CodeOf(err) == segue.CodeOf(earlier) && watch.CutOff(err) == watch.CutOff(earlier) && !errors.Is(err, lifecycle.ErrStopped)
}
