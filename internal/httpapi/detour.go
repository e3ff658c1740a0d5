package httpapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/segue-cluster/segue"
)

// A Pass runs a request on the gateway of another release. It reports false if it has sent nothing. After true, an error means that
// the request may have run, and that no response has begun.
type Pass func(w http.ResponseWriter, r *http.Request) (sent bool, err error)

// errPassed ends the work on a call that another node has answered.
var errPassed = errors.New("another node has answered the request")

// detour returns the way to the release that should serve a request, or nil. This node refuses a token that does not reach the kind.
func (g *gateway) detour(r *http.Request, need *Need) Pass {
	if g.o.Detour == nil || permitKind(r.Context(), need.Kind) != nil {
		return nil
	}

	return g.o.Detour(r, *need)
}

// passCall passes a call whose body has been read. It returns nil if this node must run the call.
func passCall(w http.ResponseWriter, r *http.Request, pass Pass, body []byte) error {
	r = withoutBody(r.Context(), r).Clone(r.Context())
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	r.Header.Del("Expect")

	switch sent, err := pass(w, r); {
	case !sent:
		return nil
	case err != nil:
		return problem(segue.ErrOutcomeUnknown.Code(), "the node of the other release that received this call did not answer")
	}

	return errPassed
}

// passStream reports whether it has left a watch or a stream to another release. The connection counts against this node's limits too.
func (g *gateway) passStream(w http.ResponseWriter, r *http.Request, need *Need) (answered bool) {
	pass := g.detour(r, need)
	if pass == nil {
		return false
	}

	ctx, c, err := g.conns.open(w, r)
	if err != nil {
		g.refuseStream(w, r, err)

		return true
	}
	defer g.conns.release(c)

	sent, err := pass(w, withoutBody(ctx, r))
	if sent && err != nil {
		g.refuseStream(w, r, problem(segue.ErrRetry.Code(), "the node of the other release that received this request did not answer"))
	}

	return sent
}

func withoutBody(ctx context.Context, r *http.Request) *http.Request {
	r = r.WithContext(ctx)
	r.Body, r.ContentLength = http.NoBody, 0
	r.TransferEncoding, r.Trailer = nil, nil

	return r
}
