//go:build simulation

package gates

import (
	"cmp"
	"io"
	"mime"
	"net/http"
	"path"
	"strings"
)

// A build says how a release of the simulated website differs from the first one.
type build struct {
	hash, servedHash string // of the scripts that its pages name, and of those that it has
	form, servedForm string // the path to which its pages post an order, and the one that it has

	refusesLogins, refusesSome, redirectsAll, lacksLogo, emptyItems, refusesStreams bool
}

func (b build) complete() build {
	b.hash, b.form = cmp.Or(b.hash, "7d793037"), cmp.Or(b.form, "/orders")
	b.servedHash, b.servedForm = cmp.Or(b.servedHash, b.hash), cmp.Or(b.servedForm, b.form)

	return b
}

// handler returns the website. Its middleware checks the session before the mux has seen the request, and refuses with a status.
func (b build) handler(catchAll bool, refusal int) http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, status int, unless func(*http.Request) bool) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if unless(r) {
				w.WriteHeader(status)
			} else {
				w.Header().Set("Content-Type", mime.TypeByExtension(path.Ext(r.URL.Path)))
				io.WriteString(w, "content")
			}
		})
	}

	home := "GET /{$}"
	if catchAll {
		home = "/"
	}

	route(home, http.StatusNotFound, func(r *http.Request) bool { return r.URL.Path != "/" })
	route("GET /assets/", http.StatusNotFound, func(r *http.Request) bool {
		return !strings.Contains(r.URL.Path, b.servedHash) && (r.URL.Path != "/assets/logo.png" || b.lacksLogo)
	})
	route("POST /login", http.StatusUnauthorized, func(r *http.Request) bool { return r.URL.RawQuery == "wrong" || b.refusesLogins })
	route("POST "+b.servedForm, http.StatusBadRequest, func(r *http.Request) bool { return r.URL.RawQuery == "special" && b.refusesSome })
	mux.HandleFunc("GET /api/items/{id}", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "wrong" {
			http.NotFound(w, r)
		} else if !b.emptyItems {
			io.WriteString(w, "content")
		}
	})
	mux.HandleFunc("GET /api/events", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")

		if b.refusesStreams {
			w.WriteHeader(http.StatusForbidden)
		}

		io.WriteString(w, "content")
	})

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch guarded := strings.HasPrefix(r.URL.Path, "/api/"); {
		case guarded && b.redirectsAll:
			w.WriteHeader(http.StatusFound)
		case guarded && r.URL.RawQuery == "expired":
			w.WriteHeader(refusal)
		default:
			mux.ServeHTTP(w, r)
		}
	})
}
