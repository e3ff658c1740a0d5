//go:build scenarios

package rollout_test

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	oldNote struct{ Text string }
	newNote struct{ Body string }

	pinboard[N any] struct{ Notes node.EventLog[N] }
)

// boardOf defines a kind whose message, reply and event are an N, which the steps lead to.
func boardOf[N any](state *schema.Kind[pinboard[N]], steps []schema.Part, more ...node.KindOption) change {
	evolved := []node.MessageOption{node.MessageSteps(steps...), node.ReplySteps(steps...)}
	notes := node.DeclareStream[N](state, "notes", evolved[0])

	kind := node.NewKind(state, append(more,
		notes.In(func(b *pinboard[N]) *node.EventLog[N] { return &b.Notes }, node.Retention{Count: 10}),
		node.On("post", func(t *node.Turn, b *pinboard[N], m N) (N, error) { return m, notes.Append(t, b, m) }, evolved...),
		node.Query("echo", func(_ *node.Turn, _ *pinboard[N], m N) (N, error) { return m, nil }, evolved...),
		node.Query("size", func(_ *node.Turn, b *pinboard[N], _ struct{}) (counter, error) {
			return counter{int64(b.Notes.Len())}, nil
		}),
	)...)

	return func(cfg *node.Config, _ *http.Server) { cfg.Kinds = append(cfg.Kinds, kind) }
}

func oldBoard() change { return boardOf(schema.MustDefine[pinboard[oldNote]]("board", 1), nil) }

// newBoard renames a field everywhere, and adds a slow query.
func newBoard() change {
	rename := schema.Rename("Text", "Body")
	state := schema.MustDefine[pinboard[newNote]]("board", 2, schema.Lens(1, "A text is a body.", node.EachEvent("Notes", rename)))

	return boardOf(state, []schema.Part{schema.Lens(1, "A text is a body.", rename)},
		node.Query("ponder", func(*node.Turn, *pinboard[newNote], struct{}) (newNote, error) {
			time.Sleep(3 * time.Second)

			return newNote{"done"}, nil
		}))
}

// call goes through a gateway, and returns the status with the body.
func (s *site) call(n *testcluster.Node, client int, path, body string, header ...string) string {
	header = append(header, "X-Forwarded-For", addressOf(client))

	resp, err := n.Request(s.t.Context(), http.MethodPost, n.Addrs().Gateway+"/v1/call/board/"+path, body, header...)
	if err != nil {
		return err.Error()
	}

	return fmt.Sprint(resp.Status, " ", strings.TrimSpace(resp.Body))
}

// listen returns the data of the events of a watch or a stream. The channel is closed when the response ends.
func (s *site) listen(n *testcluster.Node, client int, path string) <-chan string {
	r, _ := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+n.Addrs().Gateway+path, http.NoBody)
	r.Header = http.Header{"X-Forwarded-For": {addressOf(client)}, "Accept": {"text/event-stream"}}

	resp, err := n.HTTPClient().Do(r) //nolint:bodyclose // the goroutine closes it
	fleettest.Must(s.t, err)

	events := make(chan string, 100)

	go func() {
		defer close(events)
		defer resp.Body.Close()

		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				events <- data
			}
		}
	}()

	return events
}

// heard returns the events of the next seconds, followed by "end" if the response has ended.
func (s *site) heard(events <-chan string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), settleTime)
	defer cancel()

	for all := ""; ; {
		select {
		case data, open := <-events:
			if !open {
				return all + "end"
			}

			all += data
		case <-ctx.Done():
			return all
		}
	}
}

func (s *site) want(what, got, want string) {
	s.t.Helper()

	if !strings.Contains(got, want) {
		s.t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

// divide advances a rollout until both releases have clients, and returns one of each.
func (s *site) divide() (onOld, onNew int) {
	s.rollOut(50, 100)

	moved := s.served(s.old[0])
	for ; len(moved) == 0; moved = s.served(s.old[0]) {
		s.resume()
	}

	for slices.Contains(moved, onOld) {
		onOld++
	}

	return onOld, moved[0]
}

func TestGatewayServesEachClientInItsRelease(t *testing.T) {
	t.Parallel()

	const oldForm, newForm = `{"Text":"a"}`, `{"Body":"a"}`

	simulate(t, func(s *site) {
		next := s.start(newRelease, newBoard())
		onOld, onNew := s.divide()

		for _, n := range s.Nodes() {
			for _, client := range []int{onOld, onNew} {
				at := fmt.Sprint("client ", client, " at ", n.Name())

				// The message shows its release, even if the client has moved since it loaded its page.
				s.want(at, s.call(n, client, "a/post", oldForm), "200 "+oldForm)
				s.want(at, s.call(n, client, "a/post", newForm), "200 "+newForm)
				s.want(at, s.call(n, client, "a/post?message_version=2&reply_version=1", newForm), "200 "+oldForm)
				s.want(at, s.call(n, client, "a/post", `{"Neither":1}`), "400 ")
				s.want(at, s.call(n, client, "a/post?message_version=3", newForm), "not_yet_served")
			}

			s.want("old client's reply", s.call(n, onOld, "a/echo", "{}"), `200 {"Text":""}`)
			s.want("new client's reply", s.call(n, onNew, "a/echo", "{}"), `200 {"Body":""}`)
		}

		s.want("size", s.call(next, onOld, "a/size", ""), `200 {"N":10}`)

		// Both outlast the timeouts of the application's server.
		watch := s.listen(s.old[0], onNew, "/v1/call/board/a/echo?message={}")
		stream := s.listen(s.old[0], onNew, "/v1/streams/board/a/notes")
		behind := s.listen(next, onOld, "/v1/streams/board/a/notes")
		unchanged := s.listen(s.old[0], onNew, "/v1/call/board/a/size")

		s.want("watch", s.heard(watch), `{"Body":""}`)
		s.call(next, onNew, "a/post", `{"Body":"late"}`)
		s.want("new client's stream", s.heard(stream), `{"Body":"late"}`)
		s.want("old client's stream", s.heard(behind), `{"Text":"late"}`)

		s.abort()
		s.want("watch after the rollback", s.heard(watch), "end")
		s.want("stream after the rollback", s.heard(stream), "end")

		if got := s.heard(unchanged); got != `{"N":10}` {
			t.Errorf("the watch of an unchanged query got %s", got)
		}
	}, oldBoard())
}

func TestPassedGatewayCallIsCheckedAgainAndNeverRepeated(t *testing.T) {
	t.Parallel()

	tokens := func(lines string) change {
		return func(cfg *node.Config, _ *http.Server) { cfg.GatewayToken = lines }
	}

	const both, former = "token-of-both-releases", "token-of-the-old-release"

	simulate(t, func(s *site) {
		next := s.start(newRelease, newBoard(), tokens(both))
		s.rollOut(100)

		ask := func(path, token string) string {
			return s.call(s.old[0], 0, path, "", "Authorization", "Bearer "+token)
		}

		s.want("changed handler", ask("a/post", both), `200 {"Body":""}`)
		s.want("new handler", ask("a/ponder?reply_version=1", both), `200 {"Body":"done"}`)
		s.want("token that the receiver lacks", ask("a/post", former), "401 ")
		s.want("unchanged handler", ask("a/size", former), `200 {"N":1}`)

		answer := make(chan string)
		go func() { answer <- ask("a/ponder", both) }()

		s.Advance(time.Second)
		s.Kill(next)
		s.want("broken link", <-answer, `"code":"outcome_unknown"`)
	}, oldBoard(), tokens(both+"\n"+former))
}

func TestPassedGatewayCallKeepsItsTimeout(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		next := s.start(newRelease, newBoard())
		s.rollOut(100)
		s.Partition(next)

		began := time.Now()
		s.want("a call for a silent node", s.call(s.old[0], 0, "a/post", "", "Segue-Timeout", "250ms"), "outcome_unknown")

		if took := time.Since(began); took > time.Second {
			t.Errorf("a call with a timeout of 250 ms took %v", took)
		}

		s.Kill(next)
	}, oldBoard())
}
