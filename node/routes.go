package node

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// SetRoute names the route of a request for the gates of a rollout, which otherwise know only the patterns of an
// [http.ServeMux]. Pass a pattern such as "/rooms/:id", never the request's path, before the response begins. With gin:
//
//	router.Use(func(c *gin.Context) { node.SetRoute(c.Request, c.FullPath()) })
//
// It has no effect if route is empty, or unless the request's context derives from one of [Node.Serve].
func SetRoute(r *http.Request, route string) { routestats.SetRoute(r, route) }

// NameRoutes returns middleware that calls [SetRoute] with the result of route, once the request has been routed. With chi:
//
//	router.Use(node.NameRoutes(func(r *http.Request) string { return chi.RouteContext(r.Context()).RoutePattern() }))
//
// A nil function reads [http.Request.Pattern]. Use that directly around a mux if other middleware copies the request:
//
//	server.Handler = withSession(node.NameRoutes(nil)(mux))
func NameRoutes(route func(*http.Request) string) func(http.Handler) http.Handler {
	if route == nil {
		route = func(r *http.Request) string { return r.Pattern }
	}

	return func(next http.Handler) http.Handler { return routestats.Name(next, route) }
}

func (c Config) validChangedRoutes() error {
	var errs []error

	for _, name := range slices.Sorted(maps.Keys(c.ChangedRoutes)) {
		if why := c.ChangedRoutes[name]; name == "" || name != strings.TrimSpace(name) || why == "" {
			errs = append(errs, fmt.Errorf(`ChangedRoutes has %q: %q; want a name such as "POST /login", and a reason`, name, why))
		}
	}

	return errors.Join(errs...)
}
