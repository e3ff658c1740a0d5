package httpapi

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// limitedCaller confines each request to the kinds of its token. It does not embed the [Caller],
// so that a new method cannot bypass the check.
type limitedCaller struct{ next Caller }

// Call implements [Caller].
func (c limitedCaller) Call(
	ctx context.Context, to segue.Address, message string, body []byte, requestID string, form Form,
) (Result, error) {
	if err := permitKind(ctx, to.Kind); err != nil {
		return Result{}, err
	}

	return c.next.Call(ctx, to, message, body, requestID, form)
}

// Watch implements [Caller].
func (c limitedCaller) Watch(
	ctx context.Context, to segue.Address, message string, body []byte, form Form,
) (iter.Seq2[[]byte, error], error) {
	if err := permitKind(ctx, to.Kind); err != nil {
		return nil, err
	}

	return c.next.Watch(ctx, to, message, body, form)
}

// permitKind fails if the request of ctx bears a token that is limited to other kinds.
func permitKind(ctx context.Context, kind string) error {
	if limits := grantOf(ctx); limits != nil && !slices.Contains(limits.kinds, kind) {
		return problem(apiwire.CodeForbidden, "this token cannot reach kind %q; it is limited to: %s",
			kind, strings.Join(limits.kinds, ", "))
	}

	return nil
}

// serveGatewayDocument serves the description of the methods that a request's token can reach.
func serveGatewayDocument(o Options) http.HandlerFunc {
	all := serveDocument(func() *document { return describeGateway(o) })

	return func(w http.ResponseWriter, r *http.Request) {
		limits := grantOf(r.Context())
		if limits == nil {
			all(w, r)

			return
		}

		limited := o
		limited.Methods = slices.DeleteFunc(slices.Clone(o.Methods), func(m Method) bool { return !slices.Contains(limits.kinds, m.Kind) })
		limited.StreamTypes = slices.DeleteFunc(slices.Clone(o.StreamTypes), func(s Stream) bool {
			return !slices.Contains(limits.kinds, s.Kind)
		})
		writeJSON(w, r, http.StatusOK, describeGateway(limited))
	}
}
