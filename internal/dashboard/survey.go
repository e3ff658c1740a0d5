package dashboard

import (
	"context"
	"time"
)

// A survey caches an answer that takes requests to other nodes, so the load on the cluster does not
// depend on the number of open pages.
type survey[T any] struct {
	maxAge time.Duration
	ask    func(context.Context) T
	last   chan surveyed[T] // holds the cached answer, and acts as a lock: get takes it out while it runs
}

type surveyed[T any] struct {
	at    time.Time
	value T
}

func newSurvey[T any](maxAge time.Duration, ask func(context.Context) T) *survey[T] {
	s := &survey[T]{maxAge: maxAge, ask: ask, last: make(chan surveyed[T], 1)}
	s.last <- surveyed[T]{}

	return s
}

// get returns the answer, which must not be modified. It is not fresh if it came from the cache.
func (s *survey[T]) get(ctx context.Context) (value T, fresh bool) {
	var last surveyed[T]

	select {
	case last = <-s.last:
	case <-ctx.Done():
		return value, false
	}

	defer func() { s.last <- last }()

	now := time.Now()
	if now.Sub(last.at) < s.maxAge {
		return last.value, false
	}

	value = s.ask(ctx)
	if ctx.Err() == nil { // a canceled request may have an incomplete answer
		last = surveyed[T]{now, value}
	}

	return value, true
}
