package main

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

// itemTime puts the requests for items into the latency histogram, whose place in the counts depends on the version of Segue.
const itemTime = 30 * time.Millisecond

// serveWebsite runs a service with live pages, and with a route behind middleware. STATUS, if set, is the status of that route.
func serveWebsite() {
	state := schema.MustDefine[counter]("counter", 1)
	get := node.DeclareQuery[struct{}, counter](state, "get")
	kind := node.NewKind(state, get.On(func(_ *node.Turn, c *counter, _ struct{}) (counter, error) { return *c, nil }))

	items := http.NewServeMux()
	items.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, _ *http.Request) {
		<-time.After(itemTime)

		if status, err := strconv.Atoi(os.Getenv("STATUS")); err == nil {
			w.WriteHeader(status)
		}

		fmt.Fprintln(w, "item")
	})

	routes := func(n *node.Node, mux *http.ServeMux) {
		mux.Handle("/", guard(items))
		mux.Handle("/live/", guard(live.MustNew(n, live.Config{
			Expose:    []live.Endpoint{live.Query(get)},
			Authorize: func(*http.Request, live.Access) (string, error) { return "member", nil },
		})))
	}

	node.Main(node.Service{App: "passing", Release: os.Getenv("RELEASE"), Kinds: []node.Kind{kind}, Routes: routes})
}

// guard refuses a request with the status in its parameter "refuse", or else in the variable REFUSE.
func guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, text := range []string{r.URL.Query().Get("refuse"), os.Getenv("REFUSE")} {
			if status, err := strconv.Atoi(text); err == nil {
				w.WriteHeader(status)

				return
			}
		}

		next.ServeHTTP(w, r)
	})
}
