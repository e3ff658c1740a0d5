//go:build scenarios

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

type board struct{ Notes node.EventLog[counter] }

var (
	boards = schema.MustDefine[board]("board", 1)
	notes  = node.DeclareStream[counter](boards, "notes")
	post   = node.Declare[counter, counter](boards, "post")
	look   = node.DeclareQuery[struct{}, counter](boards, "look")
)

// pages collects the muxes of the nodes that serve package live, whose handler needs a launched node.
type pages struct{ muxes []*http.ServeMux }

func (p *pages) host(cfg *node.Config, server *http.Server) {
	p.muxes = append(p.muxes, server.Handler.(*http.ServeMux))
	cfg.Kinds = []node.Kind{node.NewKind(boards,
		notes.In(func(b *board) *node.EventLog[counter] { return &b.Notes }, node.Retention{Count: 5}),
		post.On(func(t *node.Turn, b *board, c counter) (counter, error) { return c, notes.Append(t, b, c) }),
		look.On(func(*node.Turn, *board, struct{}) (counter, error) { return counter{1}, nil }))}
}

// mount adds the handler to the three latest nodes.
func (p *pages) mount(s *site, alter func(*live.Config)) {
	for i := len(p.muxes) - len(s.old); i < len(p.muxes); i++ {
		cfg := live.Config{Expose: []live.Endpoint{live.Stream(notes), live.Query(look), live.Call(post)}, Authorize: refusing("")}
		alter(&cfg)
		p.muxes[i].Handle("/live/", live.MustNew(s.Node(i).Node, cfg))
	}
}

// refusing refuses an action, and the client whose session has expired.
func refusing(action live.Action) func(*http.Request, live.Access) (string, error) {
	return func(r *http.Request, a live.Access) (string, error) {
		if a.Action == action || r.Header.Get("X-Forwarded-For") == addressOf(50) {
			return "", errors.New("no such session")
		}

		return "member", nil
	}
}

// openPage calls, watches and follows a board on a new socket.
func (s *site) openPage(client int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 200*time.Millisecond)
	defer cancel()

	conn, _, err := websocket.Dial(s.t.Context(), "http://"+target(s.old[0], "/live/socket"), &websocket.DialOptions{
		HTTPClient: s.old[0].HTTPClient(), HTTPHeader: http.Header{"X-Forwarded-For": {addressOf(client)}}, Subprotocols: []string{"segue.2"},
	})
	fleettest.Must(s.t, err)

	defer conn.CloseNow()

	for id, request := range []string{`"follow","stream":"notes"`, `"watch","name":"look"`, `"call","name":"post"`, `"call","name":"invented"`} {
		conn.Write(ctx, websocket.MessageText,
			fmt.Appendf(nil, `{"op":%s,"id":%d,"requestId":"%d","kind":"board","key":"b","message":{}}`, request, id+1, time.Now().UnixNano()))
	}

	for err == nil {
		_, _, err = conn.Read(ctx)
	}
}

func TestGatesJudgeLivePages(t *testing.T) {
	t.Parallel()

	withholds := func(live.Access, counter) (counter, bool) { return counter{}, false }
	panics := func(live.Access, counter) (counter, bool) { panic("a bug") }

	for why, alter := range map[string]func(*live.Config){
		"":                                     func(*live.Config) {},
		"live board.post rejected":             func(c *live.Config) { c.Authorize = refusing(live.Write) },
		"live board.notes rejected":            func(c *live.Config) { c.Authorize = refusing(live.Follow) },
		"live board.look (watch) rejected":     func(c *live.Config) { c.Authorize = refusing(live.Read) },
		"live board.post was missing":          func(c *live.Config) { c.Expose = c.Expose[:2] },
		"live board.look (watch) had an empty": func(c *live.Config) { c.Expose[1] = live.Query(look).Filter(withholds) },
		`none on the old: "panic: a bug"`:      func(c *live.Config) { c.Expose[0] = live.Stream(notes).Filter(panics) },
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()

			var p pages

			simulate(t, func(s *site) {
				v := &visitor{visit: s.openPage}

				p.mount(s, func(*live.Config) {})
				s.deploy(v, p.host)
				p.mount(s, alter)

				ro := s.visitUntil(v, ended)
				s.expectVerdict(ro, why)

				for _, e := range ro.Measurements.EntryPoints {
					if e.Name == "live board.invented" {
						s.t.Error("a page has added an entry point")
					}
				}
			}, p.host)
		})
	}
}
