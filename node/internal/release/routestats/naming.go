package routestats

import (
	"net/http"
	"strings"
	"sync"
)

// SetRoute names the route of a request, or of any copy that keeps the values of its context.
func SetRoute(r *http.Request, route string) {
	e := exchangeOf(r)
	if e == nil || route == "" {
		return
	}

	// Only the usual methods are added, because a route may accept any that a client invents.
	switch e.request.method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
		if strings.HasPrefix(route, "/") {
			route = e.request.method + " " + route
		}
	}

	e.mu.Lock()
	defer e.mu.Unlock()

	e.named = route
}

// Name returns a handler that calls [SetRoute] with the result of route. It does so before the first output of next, or after
// its end, because some routers know the route only once they have called its handler.
func Name(next http.Handler, route func(*http.Request) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := sync.OnceFunc(func() {
			if e := exchangeOf(r); e != nil && !e.isNamed() { // an inner router knows better
				SetRoute(r, route(r))
			}
		})
		defer name()

		next.ServeHTTP(watch(w, beforeOutput(name)), r)
	})
}

// beforeOutput is a watcher that runs before each output.
type beforeOutput func()

func (f beforeOutput) responds(http.ResponseWriter, int) { f() }
func (beforeOutput) wrote([]byte, int64, error)          {}
func (beforeOutput) flushed()                            {}
func (beforeOutput) hijacked()                           {}

func (e *exchange) isNamed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	return e.named != ""
}
