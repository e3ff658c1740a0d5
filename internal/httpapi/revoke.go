package httpapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

var errRevoked = errors.New("the request's token was revoked")

// An openRequest is a request that may outlast its token.
type openRequest struct {
	token  tokenHash
	limits *grant // as at its start
	path   string
	cancel context.CancelCauseFunc
}

// serveRevocable serves a request until its token loses the right to it.
func (g *Guard) serveRevocable(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)

	q := &openRequest{limits: grantOf(ctx), path: r.URL.Path, cancel: cancel}
	q.token, _, _ = g.tokenOf(r)

	g.open.Store(q, struct{}{})
	defer g.open.Delete(q)

	g.review(q) // the tokens may have changed since the request was authenticated
	g.next.ServeHTTP(w, r.WithContext(ctx))

	// Server-sent events may end at any time. The client must not take a part of any other response for the whole.
	if errors.Is(context.Cause(ctx), errRevoked) && w.Header().Get("Content-Type") != apiwire.TypeSSE {
		panic(http.ErrAbortHandler)
	}
}

func (g *Guard) reviewAll() {
	for q := range g.open.Range {
		g.review(q.(*openRequest))
	}
}

// review ends a request whose token is gone, has become a limited one, or no longer reaches the request's kind.
func (g *Guard) review(q *openRequest) {
	full := g.token.Load()
	if full == nil || grantFor(*full, q.token) != nil {
		return
	}

	requested := func(kind string) bool {
		return strings.HasPrefix(q.path, callPrefix+kind+"/") || strings.HasPrefix(q.path, apiwire.StreamPrefix+kind+"/")
	}

	now := grantFor(*g.limited.Load(), q.token)
	if now == nil || q.limits == nil || (slices.ContainsFunc(q.limits.kinds, requested) && !slices.ContainsFunc(now.kinds, requested)) {
		q.cancel(errRevoked)
	}
}
