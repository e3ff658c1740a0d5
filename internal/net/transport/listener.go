package transport

import (
	"fmt"
	"net"
	"sync"

	"github.com/segue-cluster/segue"
)

// listener is the view of one protocol as a net.Listener.
type listener struct {
	addr   net.Addr
	places chan struct{} // semaphore: one element per connection that awaits Accept
	queue  chan *Conn    // as large as places, so push never blocks
	once   sync.Once
	closed chan struct{}
}

func newListener(addr net.Addr, backlog int) *listener {
	return &listener{
		addr:   addr,
		places: make(chan struct{}, backlog),
		queue:  make(chan *Conn, backlog),
		closed: make(chan struct{}),
	}
}

// Accept returns the next established connection, always a *[Conn]. After Close
// its error is net.ErrClosed.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, l.closedError()
	default:
	}

	select {
	case c := <-l.queue:
		<-l.places

		return c, nil
	case <-l.closed:
		return nil, l.closedError()
	}
}

// Close closes the listener and the connections that await Accept. Later connections are refused.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	l.drain()

	return nil
}

// Addr returns the address of the port.
func (l *listener) Addr() net.Addr { return l.addr }

// reserve claims a slot in the queue.
func (l *listener) reserve() error {
	select {
	case <-l.closed:
		return fmt.Errorf("%w: the protocol is no longer served", segue.ErrStopping)
	default:
	}

	select {
	case l.places <- struct{}{}:
		return nil
	default:
		return fmt.Errorf("%w: %d connections are waiting to be accepted", segue.ErrRetry, cap(l.places))
	}
}

func (l *listener) cancel() { <-l.places }

// push queues a connection whose slot was reserved.
func (l *listener) push(c *Conn) {
	l.queue <- c

	select {
	case <-l.closed: // Close may have drained the queue before c was added
		l.drain()
	default:
	}
}

func (l *listener) drain() {
	for {
		select {
		case c := <-l.queue:
			c.abort()
			<-l.places
		default:
			return
		}
	}
}

func (l *listener) closedError() error {
	return &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
}
