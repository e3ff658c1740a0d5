package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// accept runs a server that takeover.Graceful has wrapped, and calls ended when it accepts no more connections. The result waits for
// that, and returns the reason unless it was a stop.
func (n *Node) accept(server *http.Server, ln net.Listener, ended func()) (served func() error) {
	own := &refusingListener{Listener: httpapi.Draining(ln), done: make(chan struct{})}
	if n.sockets == nil { // otherwise a successor takes the queued connections
		ln = own
	}

	// Graceful learns of the listener through BaseContext, to which ServeTLS would give a wrapper.
	base := server.BaseContext
	server.BaseContext = func(net.Listener) context.Context { return base(ln) }

	var err error

	go func() {
		defer ended()
		defer close(own.done)

		if server.TLSConfig == nil {
			err = server.Serve(ln)
		} else {
			err = server.ServeTLS(ln, "", "")
		}
	}()

	return func() error {
		<-own.done

		if errors.Is(err, http.ErrServerClosed) || own.refused.Load() {
			return nil
		}

		return err
	}
}

// A refusingListener is closed before its server shuts down, which would drop the requests that it has not read yet. A load
// balancer can repeat a refused connection elsewhere, but not a write that it has sent.
type refusingListener struct {
	net.Listener

	refused atomic.Bool
	done    chan struct{} // closed when the server has stopped accepting
}

// Refuse serves takeover.Graceful. It returns when the server has every connection that was queued.
func (l *refusingListener) Refuse() {
	select {
	case <-l.done: // the server has failed
	default:
		l.refused.Store(true)

		_ = l.Close() // the server may just have closed it

		<-l.done
	}
}
