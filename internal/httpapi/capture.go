package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

func (a *adminHandler) capture(r *http.Request) (admin.Capture, error) {
	if err := noQuery(r); err != nil {
		return admin.Capture{}, err
	}

	addr, _, err := parseProcessPath(r.URL.EscapedPath(), apiwire.CapturePrefix, "kind", "key")
	if err != nil {
		return admin.Capture{}, err
	}

	ctx, cancel := context.WithTimeout(r.Context(), a.o.Timeout)
	defer cancel()

	c, err := a.b.Capture(ctx, addr)
	c.Kept = list(c.Kept)

	return c, err
}
