// Program sessions keeps the logins of github.com/alexedwards/scs across releases. It has its
// own flags and Prometheus registry. Its login accepts any name without a password.
//
//	segue cookie gen cookie
//	go run . -segue-cookie-file cookie
//	curl -c jar -d user=guest localhost:8080/login
//	curl -b jar localhost:8080/me
package main

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"

	"github.com/alexedwards/scs/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/segue-cluster/segue/node"
)

const maxForm = 4 << 10

var release = "1.0.0" // set with -ldflags "-X main.release=1.1.0"

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "sessions:", err)
		os.Exit(1)
	}
}

func run() error {
	addr := flag.String("listen", "127.0.0.1:8080", "`host:port` of the web server")
	settings := node.RegisterFlags(flag.CommandLine, "segue-")
	flag.Usage = settings.Usage

	flag.Parse()

	cfg, err := settings.Config(os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App = "sessions"
	cfg.Release = release
	cfg.Kinds = kinds()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	prometheus.MustRegister(n.Collector())
	http.Handle("GET /metrics", promhttp.Handler())
	http.Handle("/", routes(scs.New(), n))

	ctx, stop := node.Signals(context.Background())
	defer stop()

	return n.Serve(ctx, &http.Server{Addr: *addr, ReadTimeout: cfg.CallTimeout})
}

// kinds returns the kind of the session map, with one mirror. If both copies of a session are lost, its user logs
// in again.
func kinds() []node.Kind {
	return []node.Kind{sessionMap.Kind(node.Mirrors(1), node.WhenLost(node.Empty))}
}

func routes(sessions *scs.SessionManager, n *node.Node) http.Handler {
	sessions.Store = store{sessionMap.Open(n)}
	sessions.HashTokenInStore = true // tokens are secret, but map keys appear in logs and in the admin API

	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.RenewToken(r.Context()); err != nil {
			sessions.ErrorFunc(w, r, err)

			return
		}

		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		sessions.Put(r.Context(), "user", r.FormValue("user"))
	})
	mux.HandleFunc("POST /logout", func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.Destroy(r.Context()); err != nil {
			sessions.ErrorFunc(w, r, err)
		}
	})
	mux.HandleFunc("GET /me", func(w http.ResponseWriter, r *http.Request) {
		user := sessions.GetString(r.Context(), "user")
		if user == "" {
			http.Error(w, "not logged in", http.StatusUnauthorized)

			return
		}

		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, user)
	})

	return sessions.LoadAndSave(mux)
}
