package dashboard

import (
	"net/http"
	"slices"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// viewable opens the pages that show no process state to the read-only token. Query parameters
// select a page, so any that is not listed here requires the admin token.
func viewable(next http.HandlerFunc) http.Handler {
	return httpapi.ViewablePage{Handler: secured(func(w http.ResponseWriter, r *http.Request) {
		for name := range r.URL.Query() {
			if httpapi.ReadOnly(r.Context()) && !slices.Contains([]string{"rollouts", "rollout", "kinds", "kind", "node"}, name) {
				http.Error(w, "this page requires the admin token; the read-only token cannot read process state", http.StatusForbidden)

				return
			}
		}

		next(w, r)
	})}
}
