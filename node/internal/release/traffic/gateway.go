package traffic

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/felixge/httpsnoop"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// A Gateway is the gateway port of a node. A page may use what its release offers there, though the request reaches another release.
type Gateway struct {
	Handler http.Handler // authenticates its requests
	TLS     *tls.Config  // nil for plaintext
	Surface httpapi.Surface
	// Decodes reports whether this release understands the message of a request.
	Decodes func(*httpapi.Need) bool
}

// terms returns nil for a node without a gateway.
func (g *Gateway) terms() *link.GatewayTerms {
	if g == nil {
		return nil
	}

	return &link.GatewayTerms{Surface: g.Surface, Security: securityOf(g.TLS)}
}

// serve runs a passed request. It ends a watch or a stream that is asked to reconnect, at a random time as at a stop.
func (g *Gateway) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()

		go func() {
			select {
			case <-hijack.Stopping(ctx):
				clock.Pause(ctx, rand.N(httpapi.DisconnectSpread))
				cancel()
			case <-ctx.Done():
			}
		}()

		r = r.WithContext(ctx)
	}

	g.Handler.ServeHTTP(w, r)
}

// Detour implements [httpapi.Options].Detour for the node's own gateway.
//
// A request that went to its client's release may come back once, if it turns out to be of the other: a page can be older than its
// client's move. A request that was passed because only its destination could serve it is marked as a second try, and stays there.
func (s *Splitter) Detour(own *Gateway, r *http.Request, need httpapi.Need) httpapi.Pass { //nolint:gocritic // a pointer would escape
	offers := s.gatewayOffers()
	if len(offers) == 0 || link.IsSecondTry(r) {
		return nil
	}

	client, asked := ClientOf(r), need

	s.mu.RLock()
	its := s.routes[client%buckets].first
	s.mu.RUnlock()

	for _, o := range offers {
		fit := asked.Fit(own.Surface, o.surface)
		required := fit == httpapi.FitsThere
		preferred := fit != httpapi.FitsHere && its.release == o.release && !link.ForGateway(r)

		if !required && !preferred && fit == httpapi.FitsIfDecoded {
			required = !own.Decodes(&asked)
		}

		if required || preferred {
			c := &cohort{Cohort: its.Cohort, destination: destination{passed, o.release}}
			c.SecondTry, c.Gateway = required, true

			return func(w http.ResponseWriter, r *http.Request) (bool, error) {
				if asked.Timeout > 0 {
					var stop func()

					w, r, stop = abandonAfter(w, r, asked.Timeout+timeoutMargin)
					defer stop()
				}

				return s.passToGateway(w, r, own, client, c)
			}
		}
	}

	return nil
}

// timeoutMargin is how long the other gateway has to report that a call has timed out.
const timeoutMargin = 500 * time.Millisecond

// abandonAfter gives up a passed request unless its response begins in time.
func abandonAfter(w http.ResponseWriter, r *http.Request, d time.Duration) (_ http.ResponseWriter, _ *http.Request, stop func()) {
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(d, func() { cancel(link.ErrAbandoned) })

	w = httpsnoop.Wrap(w, httpsnoop.Hooks{WriteHeader: func(next httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc {
		return func(status int) {
			timer.Stop()
			next(status)
		}
	}})

	return w, r.WithContext(ctx), func() {
		timer.Stop()
		cancel(nil)
	}
}

// A gatewayOffer is what the gateways of another release serve.
type gatewayOffer struct {
	release string
	surface httpapi.Surface
}

func (s *Splitter) gatewayOffers() (offers []gatewayOffer) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	for _, release := range [...]string{s.split.To, s.split.From} {
		if links := s.gatewayLinks(release); len(links) > 0 {
			offers = append(offers, gatewayOffer{release, links[0].terms.Gateway.Surface})
		}
	}

	return offers
}

// gatewayLinks returns the links to a release whose peers take requests for their gateways. The caller holds s.mu.
func (s *Splitter) gatewayLinks(release string) (links []*outbound) {
	for _, l := range s.links[release] {
		if l.terms.Gateway != nil {
			links = append(links, l)
		}
	}

	return links
}

// passToGateway is an [httpapi.Pass]. It tries another link only if it has sent nothing.
func (s *Splitter) passToGateway(w http.ResponseWriter, r *http.Request, own *Gateway, client uint64, c *cohort) (sent bool, err error) {
	for {
		l := s.gatewayLink(c.release, client)
		if l == nil {
			return false, nil
		}

		sent, err = s.pass(w, r, way{cohort: c, link: l}, ports{own: own.TLS, other: l.terms.Gateway.Security, gateway: true})
		if sent || !errors.Is(err, mux.ErrBroken) {
			return sent, err
		}

		s.update(r.Context(), func() { s.remove(l) })
	}
}

// gatewayLink chooses a link for a client, and counts a request on it. It returns nil if none is left.
func (s *Splitter) gatewayLink(release string, client uint64) *outbound {
	s.mu.RLock()
	defer s.mu.RUnlock()

	links := s.gatewayLinks(release)
	if len(links) == 0 {
		return nil
	}

	l := links[s.split.partner(client, len(links))]
	l.requests.Add(1)

	return l
}
