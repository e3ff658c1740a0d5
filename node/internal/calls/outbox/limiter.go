package outbox

import "sync"

// A limiter is a semaphore for each key, whose waiters are callbacks instead of goroutines.
type limiter[K comparable] struct {
	slots int // for each key

	mu   sync.Mutex // guards keys
	keys map[K]usage
}

type usage struct {
	taken   int
	waiting []func()
}

// acquire calls granted once it has a slot: at once, or from a later release, in order of arrival. The function must
// not block.
func (l *limiter[K]) acquire(key K, granted func()) {
	l.mu.Lock()

	if l.keys == nil {
		l.keys = map[K]usage{}
	}

	u := l.keys[key]

	free := u.taken < l.slots
	if free {
		u.taken++
	} else {
		u.waiting = append(u.waiting, granted)
	}

	l.keys[key] = u
	l.mu.Unlock()

	if free {
		granted()
	}
}

// release frees a slot, or passes it to the next waiter.
func (l *limiter[K]) release(key K) {
	var next func()

	l.mu.Lock()

	u := l.keys[key]
	if len(u.waiting) > 0 {
		next, u.waiting[0] = u.waiting[0], nil
		u.waiting = u.waiting[1:]
	} else {
		u.taken--
	}

	l.keys[key] = u
	if u.taken == 0 {
		delete(l.keys, key)
	}

	l.mu.Unlock()

	if next != nil {
		next()
	}
}
