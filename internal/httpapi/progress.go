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

// WantsProgress reports whether the caller of an admin request repeats it while long checks run.
func WantsProgress(ctx context.Context) bool {
	wants, _ := ctx.Value(progressKey{}).(bool)

	return wants
}
