//go:build browser

package browser_test

import (
	_ "embed"
	"html/template"
	"net/http"
	"reflect"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

const roomGrace = 12 * time.Second

//go:embed testdata/rooms.html
var roomsPage string

type (
	oldCount struct{ N int64 }
	newCount struct{ Number int64 }

	room[E any] struct {
		Total   int64
		Changes []node.PresenceChange
		Counts  node.EventLog[E]
		Members node.Members
	}
	roomChanges struct{ List []node.PresenceChange }
)

// roomService returns a release. 1.1.0 renames the field of its event, message and reply.
func roomService(release string) node.Service {
	if release == "1.0.0" {
		return defineRooms(release, schema.MustDefine[room[oldCount]]("room", 1), func(c *oldCount) *int64 { return &c.N })
	}

	rename := schema.Rename("N", "Number")
	state := schema.MustDefine[room[newCount]]("room", 2, schema.Lens(1, "N is Number.", node.EachEvent("Counts", rename)))

	return defineRooms(release, state, func(c *newCount) *int64 { return &c.Number }, schema.Lens(1, "N is Number.", rename))
}

func defineRooms[E any](release string, state *schema.Kind[room[E]], field func(*E) *int64, steps ...schema.Part) node.Service {
	counts := node.DeclareStream[E](state, "counts", node.MessageSteps(steps...))
	add := node.Declare[E, E](state, "add", node.MessageSteps(steps...), node.ReplySteps(steps...))
	changes := node.DeclareQuery[struct{}, roomChanges](state, "changes")

	kind := node.NewKind(state, node.Mirrors(1),
		counts.In(func(r *room[E]) *node.EventLog[E] { return &r.Counts }, node.Retention{Count: 100}),
		node.Presence(func(r *room[E]) *node.Members { return &r.Members }, roomGrace, func(_ *node.Turn, r *room[E], c node.PresenceChange) error {
			r.Changes = append(r.Changes, c)

			return nil
		}),
		changes.On(func(_ *node.Turn, r *room[E], _ struct{}) (roomChanges, error) { return roomChanges{r.Changes}, nil }),
		add.On(func(t *node.Turn, r *room[E], m E) (E, error) {
			r.Total += *field(&m)
			*field(&m) = r.Total

			return m, counts.Append(t, r, m)
		}))

	return node.Service{App: "rooms", Release: release, Kinds: []node.Kind{kind}, Routes: func(n *node.Node, mux *http.ServeMux) {
		sockets := live.MustNew(n, live.Config{
			Authorize: func(*http.Request, live.Access) (string, error) { return "ada", nil },
			Expose: []live.Endpoint{live.Stream(counts), live.Query(changes), live.Call(add).Filter(func(_ live.Access, reply E) (E, bool) {
				time.Sleep(500 * time.Millisecond) // at any time, most calls have run and are unanswered

				return reply, true
			})},
		})

		mux.Handle("/live/", sockets)
		mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
			data := map[string]string{"Module": "/live/" + sockets.Module(), "Field": reflect.TypeFor[E]().Field(0).Name}
			template.Must(template.New("").Parse(roomsPage)).Execute(w, data)
		})
	}}
}
