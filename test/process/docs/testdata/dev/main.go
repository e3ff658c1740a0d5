// Program pages is the service that TestDev edits.
package main

import (
	"fmt"
	"net/http"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

type page struct {
	Visits int32
	Title  string
	Log    section.Map[int64, entry]
}

type entry struct{ Number int64 }

type visit struct{ From string }

type reminder struct{ Text string }

type summary struct {
	Greeting    string
	Visits, Sum int64
}

var (
	pageSchema = schema.MustDefine[page]("page", 1)

	visitPage  = node.Declare[visit, summary](pageSchema, "visit")
	remindPage = node.Declare[reminder, struct{}](pageSchema, "remind")
)

func onVisit(t *node.Turn, p *page, _ visit) (summary, error) {
	p.Visits++
	p.Log.Set(int64(p.Visits), entry{Number: 1})

	s := summary{Greeting: "hello", Visits: int64(p.Visits)}
	for _, e := range p.Log.All() {
		s.Sum += e.Number
	}

	return s, remindPage.After(t, p, "reminder", time.Hour, reminder{})
}

func onRemind(*node.Turn, *page, reminder) (struct{}, error) { return struct{}{}, nil }

func main() {
	// startup
	node.Main(node.Service{
		App: "pages", Kinds: []node.Kind{node.NewKind(pageSchema, visitPage.On(onVisit), remindPage.On(onRemind))},
		Routes: func(n *node.Node, mux *http.ServeMux) {
			mux.HandleFunc("POST /pages/{name}", func(w http.ResponseWriter, r *http.Request) {
				s, err := visitPage.Call(r.Context(), n, r.PathValue("name"), visit{})
				if err != nil {
					http.Error(w, err.Error(), http.StatusServiceUnavailable)

					return
				}

				fmt.Fprintln(w, s.Greeting, s.Visits, s.Sum)
			})
		},
	})
}
