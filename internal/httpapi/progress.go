package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

type progressKey struct{}

// withProgress returns the context of a request, for [WantsProgress].
func withProgress(r *http.Request) context.Context {
	return context.WithValue(r.Context(), progressKey{}, r.Header.Get(apiwire.HeaderProgress) == "true")
}

// WantsProgress reports whether the client of an admin request has asked not to block while the checks before a
// rollout run. Such a client gets their progress in a retryable error, and repeats the request.
func WantsProgress(ctx context.Context) bool {
	wants, _ := ctx.Value(progressKey{}).(bool)

	return wants
}
