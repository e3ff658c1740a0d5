package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// ErrAbandoned is the cause with which to cancel a request whose response is no longer awaited.
var ErrAbandoned = errors.New("the response is no longer needed")

// An Offer asks a node to take requests for as long as its stream stays open.
type Offer struct {
	Back bool `msgpack:"b"` // the node does not run the target of a rollout
	// Screens is always set: the sender makes second tries only for assets, and obeys [Terms].Security.
	//
	// Kept for 0.7.0: without it, that release screens the requests again, and declines if its server checks TLS clients.
	Screens bool `msgpack:"s,omitempty"`
}

// An answer accepts or declines an offer.
type answer struct {
	Declined string `msgpack:"d,omitempty"` // the reason
	Final    bool   `msgpack:"f,omitempty"`
	Terms    Terms  `msgpack:"t"`
}

// Terms are the settings of a receiving node that apply to the requests passed to it.
type Terms struct {
	LocalPaths   []string      `msgpack:"p"`
	ReadTimeout  time.Duration `msgpack:"r"`
	WriteTimeout time.Duration `msgpack:"w"`
	AssetPaths   []string      `msgpack:"a,omitempty"`
	Security     Security      `msgpack:"s,omitempty"`
	// Gateway is nil if the node has none.
	Gateway *GatewayTerms `msgpack:"g,omitempty"`
}

// GatewayTerms apply to the requests for a node's gateway, in place of the other [Terms].
type GatewayTerms struct {
	Surface  httpapi.Surface `msgpack:"u"`
	Security Security        `msgpack:"s"`
}

// A Cohort is a group of requests that are asked to reconnect together.
type Cohort struct {
	ID string
	// Asked is done when they should.
	Asked context.Context //nolint:containedctx // a signal that many requests share
	// SecondTry is set if another release has answered them with 404, or its gateway cannot serve them.
	SecondTry bool
	// Gateway is set if they are for the peer's gateway, which its [Terms] must offer.
	Gateway bool
}

// A Sender is the client's end of a link. It never repeats a request.
type Sender struct {
	conn  *mux.Conn
	ended chan struct{}
	terms Terms
}

// NewSender starts to use a connection to a node that calls [Serve]. The caller must close the Sender.
func NewSender(conn net.Conn, budget *mux.Budget) *Sender {
	s := &Sender{conn: mux.New(conn, budget), ended: make(chan struct{})}

	go func() {
		defer close(s.ended)

		_ = s.conn.Run(nil) // the offer and the requests report the failure
	}()

	return s
}

// Close breaks the link.
func (s *Sender) Close() {
	s.conn.Close()
	<-s.ended
}

type unsignaled struct{}

// Signal implements [mux.Handler].
func (unsignaled) Signal([]byte) {}

// Broken implements [mux.Handler].
func (unsignaled) Broken() {}

// Offer asks the peer to take requests. If it does, Offer calls accepted, and returns when the peer has withdrawn or ctx is
// done. The error matches [segue.ErrUnsupported] if the peer will never accept. Call it once.
func (s *Sender) Offer(ctx context.Context, back bool, accepted func(Terms)) error {
	stream, err := s.conn.Open(addValue(newBatch(), opOffer, &Offer{Back: back, Screens: true}), unsignaled{})
	if err != nil {
		return err
	}
	defer stream.Close()

	ops := opReader{stream: stream}

	_, arg, err := ops.next(ctx.Done())
	if err != nil {
		return err
	}

	a, err := valueOf[answer](arg)

	switch {
	case err != nil:
		return err
	case a.Final:
		return fmt.Errorf("%s: %w", a.Declined, segue.ErrUnsupported)
	case a.Declined != "":
		return fmt.Errorf("%s: %w", a.Declined, segue.ErrRetry)
	}

	s.terms = a.Terms
	accepted(a.Terms)

	_, _, err = ops.next(ctx.Done())

	return err
}

// Pass runs a request on the peer, which has accepted the offer. If that fails before the response has begun, Pass returns the
// error, and whether the request may have run. Otherwise it panics with [http.ErrAbortHandler], as it does if the handler panics.
func (s *Sender) Pass(w http.ResponseWriter, r *http.Request, c Cohort) (sent bool, err error) {
	q := requestOf(w, r, c)
	p := &passage{w: w, r: r, client: http.NewResponseController(w), http2: q.HTTP2, mode: q.Body}

	if !c.Gateway { // a gateway sets its deadlines itself
		p.applyTimeouts(&s.terms)
	}

	buffer := mux.Alloc(mux.HeaderSize)
	stream, err := s.conn.Open(addValue(batchIn(buffer), opRequest, q), p)
	buffer.Free()

	if err != nil {
		return false, err
	}

	return true, p.run(stream, c)
}
