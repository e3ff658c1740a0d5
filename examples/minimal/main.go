// Program minimal is a web service whose in-memory state survives deployments.
package main

import (
	"fmt"
	"net/http"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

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
		v, err := addVisit.Call(r.Context(), n, r.PathValue("name"), visit{1}) // routed to the owner
		if err != nil {
			n.WriteError(w, r, err)
			return
		}
		fmt.Fprintln(w, v.Count)
	})
}

func main() {
	node.Main(node.Service{App: "pages", Kinds: []node.Kind{node.NewKind(pages, addVisit.On(onVisit))}, Routes: routes})
}
