package traffic

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// admitTimeout is how long the other release gets to judge a client's handshake.
const admitTimeout = 5 * time.Second

var errPlaintext = errors.New("the peer's server requires TLS")

// admissions holds the verdicts on one client connection. Like a handshake, they last as long as it does.
type admissions struct {
	mu     sync.Mutex
	byPeer map[Peer]admission
}

type admission struct {
	state *tls.ConnectionState
	err   error
}

type admissionsKey struct{}

// trackAdmissions gives each connection of a server its admissions.
func trackAdmissions(server *http.Server) {
	inner := server.ConnContext
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if inner != nil {
			ctx = inner(ctx, c)
		}

		return context.WithValue(ctx, admissionsKey{}, &admissions{})
	}
}

// ports describes the port at which a request has arrived, and its counterpart on a peer.
type ports struct {
	own     *tls.Config
	other   link.Security
	gateway bool
}

// admit returns the TLS state that a request would have on a peer's server, or why it must not be passed there.
func (s *Splitter) admit(w http.ResponseWriter, r *http.Request, l *outbound, between ports) (*tls.ConnectionState, error) {
	switch wanted := between.other; {
	case r.TLS == nil && wanted >= link.Encrypted:
		return nil, errPlaintext
	case r.TLS == nil:
	case wanted >= link.Authenticated && between.gateway:
		return askToAdmit(r, l, between)
	case wanted >= link.Authenticated:
		return s.admitOnce(w, r, l, between)
	case len(r.TLS.PeerCertificates) > 0:
		return nil, errOtherRequest
	}

	return r.TLS, nil
}

// admitOnce asks a peer for its verdict on a request's connection, unless that is known.
func (s *Splitter) admitOnce(w http.ResponseWriter, r *http.Request, l *outbound, between ports) (*tls.ConnectionState, error) {
	known, ok := r.Context().Value(admissionsKey{}).(*admissions)
	if !ok { // a custom TLSNextProto may drop the connection's context
		known = &admissions{}
	}

	known.mu.Lock()
	a, ok := known.byPeer[l.peer]
	known.mu.Unlock()

	if ok {
		return a.state, a.err
	}

	s.postponeTimeouts(w, r, admitTimeout)
	a.state, a.err = askToAdmit(r, l, between)
	s.postponeTimeouts(w, r, 0)

	known.mu.Lock()
	defer known.mu.Unlock()

	if known.byPeer == nil {
		known.byPeer = map[Peer]admission{}
	}

	if !errors.Is(a.err, mux.ErrBroken) {
		known.byPeer[l.peer] = a
	}

	return a.state, a.err
}

func askToAdmit(r *http.Request, l *outbound, between ports) (_ *tls.ConnectionState, err error) {
	defer refuseOnPanic(&err)

	h := &link.Handshake{State: *link.TLSStateOf(r.TLS), Remote: r.RemoteAddr, Local: link.LocalAddrOf(r), Gateway: between.gateway}

	if len(r.TLS.PeerCertificates) == 0 {
		own, err := configFor(context.WithoutCancel(r.Context()), between.own, h)
		if err != nil {
			return nil, err
		}

		h.Asked = certificateRequest(own)
	}

	state, err := l.Admit(h, admitTimeout)
	if err != nil {
		return nil, err
	}

	return state.Restore()
}
