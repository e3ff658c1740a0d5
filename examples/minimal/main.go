// Program minimal is a web service whose in-memory state survives deployments.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type page struct{ Visits int64 } // the state of a process

type visit struct{ Count int64 } // a message, and its reply

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "minimal:", err)
		os.Exit(1)
	}
}

func run() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr) // --cookie-file, --bind, --join, ...
	if err != nil {
		return err
	}
	cfg.App, cfg.Release = "pages", node.BuildRelease()
	cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[page]("page", 1),
		node.On("visit", func(_ *node.Turn, p *page, m visit) (visit, error) {
			p.Visits += m.Count
			return visit{p.Visits}, nil
		}))}
	n, err := node.New(cfg)
	if err != nil {
		return err
	}
	http.HandleFunc("POST /pages/{name}", func(w http.ResponseWriter, r *http.Request) {
		v, err := node.Call[visit](r.Context(), n, "page/"+r.PathValue("name"), visit{1}) // routed to the owner
		if err == nil {
			_, err = fmt.Fprintln(w, v.Count)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	ctx, stop := node.Signals(context.Background()) // on SIGTERM, drain and exit
	defer stop()
	return n.Serve(ctx, &http.Server{Addr: os.Getenv("HTTP_ADDR"), ReadTimeout: cfg.CallTimeout})
}
