//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

const grace = 4 * time.Second

type (
	oldLine struct {
		N    int64  `json:"N"`
		Text string `json:"Text"`
	}
	line struct {
		N      int64
		Body   string
		Tags   []string `json:",omitempty"`
		Secret string   `json:",omitempty" segue:"mask"`
	}
	room[E any] struct {
		Said    int64
		Notices []node.PresenceChange
		Lines   node.EventLog[E]
		Hidden  node.EventLog[oldLine]
		Members node.Members
	}
	say struct {
		Text  string
		Times int
	}
	summary struct {
		Said    int64
		Notices []node.PresenceChange
	}
)

// A chat is one release of the service, with events of type E.
type chat[E any] struct {
	node.Config

	say     node.Handle[room[E], say, struct{}]
	end     node.Handle[room[E], struct{}, struct{}]
	summary node.QueryHandle[room[E], struct{}, summary]
	lines   node.Stream[room[E], E]
}

func oldChat(keep node.Retention, options ...node.KindOption) chat[oldLine] {
	return defineChat("1.0.0", nil, keep, func(n int64, text string) oldLine { return oldLine{n, text} }, options...)
}

func lineChanges() []schema.Op {
	return []schema.Op{schema.Rename("Text", "Body"), schema.Add("Tags", []string(nil)), schema.Add("Secret", "")}
}

func newChat(keep node.Retention) chat[line] {
	return defineChat("2.0.0", lineChanges(), keep, func(n int64, text string) line { return line{n, text, []string{"new"}, "hunter2"} })
}

func defineChat[E any](release string, changes []schema.Op, keep node.Retention, event func(int64, string) E, options ...node.KindOption) chat[E] {
	var stateSteps, eventSteps []schema.Part
	if changes != nil {
		stateSteps = []schema.Part{schema.Lens(1, "Lines change.", node.EachEvent("Lines", changes...))}
		eventSteps = []schema.Part{schema.Lens(1, "Lines change.", changes...)}
	}

	state := schema.MustDefine[room[E]]("room", schema.Version(1+len(stateSteps)), stateSteps...)
	c := chat[E]{
		say: node.Declare[say, struct{}](state, "say"), end: node.Declare[struct{}, struct{}](state, "end", node.MustExist()),
		summary: node.DeclareQuery[struct{}, summary](state, "summary"), lines: node.DeclareStream[E](state, "lines", node.MessageSteps(eventSteps...)),
	}

	c.Config = node.Config{Release: release, Shards: 2, Gateway: ":8080", Kinds: []node.Kind{node.NewKind(state, append(options, node.Pure(),
		c.lines.In(func(r *room[E]) *node.EventLog[E] { return &r.Lines }, keep),
		node.DeclareStream[oldLine](state, "hidden", node.Internal()).In(func(r *room[E]) *node.EventLog[oldLine] { return &r.Hidden }, keep),
		node.Presence(func(r *room[E]) *node.Members { return &r.Members }, grace, func(_ *node.Turn, r *room[E], change node.PresenceChange) error {
			if change.Member == "join-panics" || (change.Member == "leave-panics" && change.Left) {
				panic("as requested")
			}

			r.Notices = append(r.Notices, change)

			if (change.Member == "join-fails" && !change.Left) || (change.Member == "leave-fails" && change.Left) {
				return segue.ErrMailboxFull
			}

			return nil
		}),
		c.say.On(func(t *node.Turn, r *room[E], m say) (struct{}, error) {
			for range m.Times {
				if err := c.lines.Append(t, r, event(r.Said+1, m.Text)); err != nil {
					return struct{}{}, err
				}

				r.Said++
			}

			if m.Text == "panic" {
				panic("as requested")
			}

			return struct{}{}, nil
		}),
		c.end.On(func(t *node.Turn, _ *room[E], _ struct{}) (struct{}, error) {
			t.End()

			return struct{}{}, nil
		}),
		c.summary.On(func(t *node.Turn, r *room[E], _ struct{}) (summary, error) {
			if c.lines.Append(t, r, event(0, "")) == nil {
				return summary{}, errors.New("a query has appended an event")
			}

			return summary{r.Said, r.Notices}, nil
		}))...)}}

	return c
}

var plenty = node.Retention{Count: 10_000}

func keeperConfig() node.Config {
	return node.Config{Release: "0.0.0", Shards: 2, Gateway: ":8080"}
}

func (c chat[E]) post(t *testing.T, n *seguetest.Node, times int) {
	t.Helper()

	_, err := c.say.Call(t.Context(), n.Node, "a", say{"hi", times})
	must(t, err)
}

func connect(t *testing.T, nodes ...*seguetest.Node) *client.Client {
	t.Helper()

	cfg := client.Config{Transport: nodes[0].HTTPClient().Transport}
	for _, n := range nodes {
		cfg.Gateways = append(cfg.Gateways, n.Addrs().Gateway)
	}

	c, err := client.New(cfg)
	must(t, err)

	return c
}

// A transcript has a word for each item and error of a follower, except for outages.
type transcript struct {
	mu    sync.Mutex
	words []string
}

func record[E any](items iter.Seq2[stream.Item[E], error]) *transcript {
	r := &transcript{}

	go func() {
		for item, err := range items {
			word := string(item.Type)

			switch {
			case errors.Is(err, segue.ErrDeadline):
				continue
			case err != nil:
				word = string(segue.CodeOf(err))
			case item.Type == stream.Event:
				word = fmt.Sprint(reflect.ValueOf(item.Event).FieldByName("N"))
			case item.Type == stream.Gap:
				word += fmt.Sprint(":", item.Missed)
			}

			r.mu.Lock()
			r.words = append(r.words, word)
			r.mu.Unlock()
		}
	}()

	return r
}

// expectTranscripts allows far less time than the interval at which a feed reads without a notification.
func expectTranscripts(t *testing.T, c *seguetest.Cluster, want string, all ...*transcript) {
	t.Helper()
	c.Advance(3 * time.Second)

	for i, r := range all {
		r.mu.Lock()
		got := strings.Join(r.words, " ")
		r.mu.Unlock()

		if got != want {
			t.Fatalf("follower %d got %q, want %q", i, got, want)
		}
	}
}

func upTo(last int64) string {
	var words []string
	for n := range last {
		words = append(words, fmt.Sprint(n+1))
	}

	return strings.Join(words, " ")
}
