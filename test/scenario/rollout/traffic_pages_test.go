//go:build scenarios

package rollout_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

// keepPage keeps a socket open, and sends a call every two seconds. Each handshake has the headers of its time.
func (s *site) keepPage(client int, header func() http.Header) {
	ctx, via := s.t.Context(), s.old[0]

	time.Sleep(time.Duration(client) * 20 * time.Millisecond)

	for ; ctx.Err() == nil; clock.Pause(ctx, 100*time.Millisecond) {
		h := header()
		h.Set("X-Forwarded-For", addressOf(client))

		conn, _, err := websocket.Dial(ctx, "http://"+target(via, "/live/socket"), &websocket.DialOptions{
			HTTPClient: via.HTTPClient(), HTTPHeader: h, Subprotocols: []string{"segue.2"},
		})
		if err != nil {
			continue
		}

		go func() {
			for err := error(nil); err == nil; {
				_, _, err = conn.Read(ctx)
			}
		}()

		for id := 1; err == nil; id++ {
			err = conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil,
				`{"op":"call","name":"post","id":%d,"requestId":"%d-%[1]d","kind":"board","key":"%[3]d","message":{}}`, id, time.Now().UnixNano(), client))

			clock.Pause(ctx, 2*time.Second)
		}

		conn.CloseNow()
	}
}

// A socket keeps the cookies of its handshake, so only the pages that a rollout makes reconnect lose an expired session.
func TestSessionsThatExpiredOnOpenSocketsPass(t *testing.T) {
	t.Parallel()

	var p pages

	sessions := func(c *live.Config) {
		c.Authorize = func(r *http.Request, _ live.Access) (string, error) {
			_, err := r.Cookie("session")

			return "member", err
		}
	}

	simulate(t, func(s *site) {
		p.mount(s, sessions)

		expiry := time.Now().Add(5 * time.Second)

		for client := range clients {
			go s.keepPage(client, func() http.Header {
				if client%5 == 0 && time.Now().After(expiry) {
					return http.Header{}
				}

				return http.Header{"Cookie": {"session=1"}}
			})
		}

		s.Advance(10 * time.Second)
		s.deploy(nobody(), p.host)
		p.mount(s, sessions)
		s.expectVerdict(s.visitUntil(nobody(), ended), "")
	}, p.host)
}

// A page of the new release repeats a call that an old owner cannot understand, until its process has moved.
func TestCallsThatAwaitTheirOwnersUpgradePass(t *testing.T) {
	t.Parallel()

	type note struct {
		N     int64
		Draft bool
	}

	var p pages

	draft := node.Declare[note, counter](boards, "post", node.MustUnderstand("Draft"),
		node.MessageSteps(schema.Lens(1, "Notes can be drafts.", schema.Add("Draft", false))))

	simulate(t, func(s *site) {
		p.mount(s, func(*live.Config) {})

		for client := range clients {
			go s.keepPage(client, func() http.Header { return http.Header{} })
		}

		s.Advance(10 * time.Second)
		s.deploy(nobody(), p.host, func(cfg *node.Config, _ *http.Server) {
			cfg.Shards, cfg.Rollout.Stages = 64, []int{10, 100}
			cfg.Kinds = []node.Kind{node.NewKind(boards,
				notes.In(func(b *board) *node.EventLog[counter] { return &b.Notes }, node.Retention{Count: 5}),
				draft.On(func(*node.Turn, *board, note) (counter, error) { return counter{}, nil }))}
		})
		p.mount(s, func(c *live.Config) {
			c.Expose = []live.Endpoint{live.Call(draft).Bind(func(_ live.Access, n *note) { n.Draft = true })}
		})
		s.expectVerdict(s.visitUntil(nobody(), ended), "")
	}, p.host, func(cfg *node.Config, _ *http.Server) { cfg.Shards = 64 })
}
