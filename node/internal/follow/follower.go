package follow

import (
	"context"
	"errors"
	"iter"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/node/internal/eventlog"
	"github.com/segue-cluster/segue/node/internal/lifecycle"
	"github.com/segue-cluster/segue/node/internal/watch"
)

// Follow yields the items of a topic until ctx ends or the node stops. The list is valid until the
// next one. An error is yielded once for as long as it lasts, and following continues after it.
func (s *Service) Follow(ctx context.Context, t Topic, from eventlog.Start) iter.Seq2[[]Batch, error] {
	return func(yield func([]Batch, error) bool) {
		f := follower{feed: s.join(t), from: from}
		defer s.leave(f.feed)

		for {
			list, err := f.next(ctx)
			if ctx.Err() != nil || !yield(list, err) || errors.Is(err, lifecycle.ErrStopped) {
				return
			}
		}
	}
}

// A follower is a position in a stream. It has no queue.
type follower struct {
	feed     *feed
	from     eventlog.Start
	list     []Batch
	reported error // nil after a successful read
	checked  bool  // its own read has confirmed whether the process exists
}

// next waits for items or a new error.
func (f *follower) next(ctx context.Context) ([]Batch, error) {
	for ctx.Err() == nil {
		changed, err := f.poll(ctx)
		if len(f.list) > 0 {
			f.from, f.reported = eventlog.Start{After: f.list[len(f.list)-1].end()}, nil

			return f.list, nil
		}

		repeated := SameError(err, f.reported)
		f.reported = err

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

// poll fills the list. If that stays empty, the channel signals when to poll again; it is nil after
// a failed read.
func (f *follower) poll(ctx context.Context) (<-chan struct{}, error) {
	clear(f.list)

	list, inside, seen := f.feed.look(f.from, f.list[:0])
	f.list = list

	switch {
	case len(list) > 0, seen.reads == 0:
		return seen.read, nil
	case !f.checked && errors.Is(seen.err, segue.ErrNotFound): // the caller may just have created it
	case inside, seen.err != nil:
		return seen.changed, seen.err
	}

	b, err := f.feed.catchUp(ctx, f.from, seen)
	f.checked = err != nil || seen.err == nil

	if err != nil {
		return nil, err
	}

	if f.from.Oldest || len(b.Items) > 0 {
		f.list = append(f.list, b)
	}

	return seen.read, nil
}

// SameError reports whether a follower learns nothing from err after an earlier one.
func SameError(err, earlier error) bool {
	if err == nil || earlier == nil {
		return false
	}

	return segue.CodeOf(err) == segue.CodeOf(earlier) && watch.CutOff(err) == watch.CutOff(earlier) && !errors.Is(err, lifecycle.ErrStopped)
}
