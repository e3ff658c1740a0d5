package traffic

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

const (
	checkEvery = 250 * time.Millisecond // between checks that the node can still serve
	drainEvery = 20 * time.Millisecond
)

// A node buffers up to maxBudget bytes of passed uploads, or a part of its memory limit, and as much of passed responses.
const (
	maxBudget   = 32 << 20
	budgetParts = 16
)

// BudgetUnder returns the size of a [mux.Budget] under a memory limit, which is 0 for none.
func BudgetUnder(limit uint64) int { return int(min(cmp.Or(limit/budgetParts, maxBudget), maxBudget)) }

// A Receiver runs the requests that other nodes pass to this one. It declines them until [Receiver.Open] is called.
type Receiver struct {
	// Enabled is set if the node takes clients as the target of a rollout. Clients that a target passes back are
	// taken without it, so that only the new release needs the setting.
	Enabled bool
	// Fit returns why the node cannot serve requests now, or nil.
	Fit func() error
	// Accepted returns why the node's release may not serve the clients of another, or nil. Until then, the node takes
	// clients only as the target of a rollout.
	Accepted func() error
	// LocalPaths are the URL paths that other nodes should not pass.
	LocalPaths []string
	// AssetPaths are those that they may try on their own release if this one answers 404.
	AssetPaths []string
	// Budget is the memory for uploads that handlers have not read yet.
	Budget mux.Budget
	// Gateway is nil if the node has none.
	Gateway *Gateway

	server  *http.Server
	tls     *tls.Config // the server's, which changes its own when it starts
	handler http.Handler
	base    context.Context //nolint:containedctx // as in http.Server.BaseContext
	serving <-chan struct{}
	links   atomic.Int64
}

// Open lets a handler of the server take passed requests until serving is done. Their contexts derive from base.
// It must be called before the server starts, and before any link is served.
func (rc *Receiver) Open(base, serving context.Context, server *http.Server, handler http.Handler) {
	rc.server = server
	rc.tls = server.TLSConfig.Clone()
	rc.handler = handler
	rc.base = context.WithValue(base, http.ServerContextKey, server)
	rc.serving = serving.Done()
}

// Opened reports whether [Receiver.Open] was called.
func (rc *Receiver) Opened() bool { return rc.server != nil }

// Drain waits until the senders have finished their requests and closed their links, or ctx is done.
func (rc *Receiver) Drain(ctx context.Context) {
	for rc.links.Load() > 0 && clock.Pause(ctx, drainEvery) {
	}
}

// Serve serves one link until it is closed.
func (rc *Receiver) Serve(ctx context.Context, conn net.Conn, _ segue.NodeID) {
	rc.links.Add(1)
	defer rc.links.Add(-1)

	in := &inbound{Receiver: rc, cohorts: map[string]*inboundCohort{}}
	in.accepted, in.withdraw = context.WithCancel(ctx)

	defer in.withdraw()

	link.Serve(ctx, conn, &rc.Budget, in)
}

// inbound is the receiving end of a link. It implements [link.Host].
type inbound struct {
	*Receiver

	accepted context.Context //nolint:containedctx // ends with the offer, and then asks all cohorts to reconnect
	withdraw context.CancelFunc

	mu      sync.Mutex
	cohorts map[string]*inboundCohort
}

// An inboundCohort is the counterpart of a sender's cohort. It never expires, because the sender closes the connections.
type inboundCohort struct {
	parent context.Context //nolint:containedctx // many requests share it
	ask    context.CancelFunc
}

func (in *inbound) cohort(id string) *inboundCohort {
	in.mu.Lock()
	defer in.mu.Unlock()

	c := in.cohorts[id]
	if c == nil {
		asked, ask := context.WithCancel(in.accepted)
		c = &inboundCohort{parent: hijack.WithStopping(cmp.Or(in.base, in.accepted), asked.Done()), ask: ask}
		in.cohorts[id] = c
	}

	return c
}

// Context implements [link.Host].
func (in *inbound) Context(cohort string) context.Context { return in.cohort(cohort).parent }

// Reconnect implements [link.Host].
func (in *inbound) Reconnect(cohort string) { in.cohort(cohort).ask() }

// Server implements [link.Host].
func (in *inbound) Server() *http.Server { return in.server }

// ServeHTTP implements [link.Host].
func (in *inbound) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if link.ForGateway(r) {
		in.Gateway.serve(w, r)

		return
	}

	in.handler.ServeHTTP(w, r)
}

// Accept implements [link.Host]. Requests that are in flight when it returns still complete.
func (in *inbound) Accept(ctx context.Context, offer link.Offer, accepted func(link.Terms)) error {
	defer in.withdraw()

	switch err := in.available(offer.Back); {
	case !in.Enabled && !offer.Back:
		return segue.FromCode(segue.ErrUnsupported.Code(), "it runs without --rollout-traffic")
	case in.server == nil:
		return segue.FromCode(segue.ErrUnsupported.Code(), "it does not use Node.Serve, or its server has a ConnContext")
	case err != nil:
		return err
	}

	accepted(link.Terms{
		LocalPaths: in.LocalPaths, AssetPaths: in.AssetPaths, Security: securityOf(in.tls),
		ReadTimeout: in.server.ReadTimeout, WriteTimeout: in.server.WriteTimeout, Gateway: in.Gateway.terms(),
	})

	for ctx.Err() == nil && in.available(offer.Back) == nil {
		select {
		case <-in.serving:
		case <-ctx.Done():
		case <-time.After(checkEvery):
		}
	}

	return nil
}

func (rc *Receiver) available(back bool) error {
	select {
	case <-rc.serving:
		return segue.ErrStopping
	default:
	}

	if err := rc.Fit(); err != nil || !back {
		return err
	}

	return rc.Accepted()
}
