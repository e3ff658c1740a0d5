// Program onemachine is a web service that is upgraded on one machine, without a load
// balancer. Start the new release alongside the old one with the same settings, and it takes
// over the state in an automatic rollout, and then the port.
package main

import (
	"cmp"
	"fmt"
	"net/http"
	"os"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

var release = cmp.Or(os.Getenv("RELEASE"), "1.0.0") // use a constant in your own service

type page struct{ Visits int64 } // the state of a process

type visit struct{ Count int64 } // a message, and its reply

var (
	pages    = schema.MustDefine[page]("page", 1)
	addVisit = node.Declare[visit, visit](pages, "visit") // message type, reply type
)

func onVisit(_ *node.Turn, p *page, m visit) (visit, error) {
	p.Visits += m.Count

	return visit{p.Visits}, nil
}

func routes(n *node.Node, mux *http.ServeMux) {
	mux.HandleFunc("POST /pages/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Server", release)

		v, err := addVisit.Call(r.Context(), n, r.PathValue("name"), visit{1}) // routed to the owner
		if err != nil {
			n.WriteError(w, r, err)

			return
		}

		fmt.Fprintln(w, v.Count)
	})
}

// With --takeover, the port at $HTTP_ADDR is inherited from the old release if that is running.
func main() {
	node.Main(node.Service{App: "pages", Release: release, Kinds: []node.Kind{node.NewKind(pages, addVisit.On(onVisit))}, Routes: routes})
}
