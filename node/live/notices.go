package live

import (
	"context"
	"sync"
)

// notices runs functions when a channel is closed. Sockets that wait for the same channel share one goroutine.
type notices struct {
	mu sync.Mutex // guards the field below, and the users of its values
	of map[<-chan struct{}]*notice
}

type notice struct {
	ctx   context.Context // ends with the channel, or with the last user
	end   context.CancelFunc
	users int
}

// after is [context.AfterFunc] for a channel, which may be nil. The caller must call stop once.
func (l *notices) after(closed <-chan struct{}, f func()) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	n := l.of[closed]
	if n == nil {
		n = &notice{}
		n.ctx, n.end = context.WithCancel(context.Background()) //nolint:forbidigo // it is shared between requests
		l.of[closed] = n

		go func() {
			select {
			case <-closed:
				n.end()
			case <-n.ctx.Done():
			}
		}()
	}

	n.users++
	unregister := context.AfterFunc(n.ctx, f)

	return func() {
		unregister()
		l.mu.Lock()
		defer l.mu.Unlock()

		n.users--
		if n.users == 0 {
			n.end()
			delete(l.of, closed)
		}
	}
}
