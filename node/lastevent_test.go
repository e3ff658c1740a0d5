package node_test

import (
	"cmp"
	"errors"
	"iter"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

type (
	sale     struct{ Log node.EventLog[saleNote] }
	saleNote struct {
		Text  string
		End   bool
		After time.Duration // a timer adds the note
	}
)

// transcribe returns a function that lists the items and errors that a follower has got so far.
func transcribe(items iter.Seq2[stream.Item[saleNote], error]) func() string {
	var (
		mu    sync.Mutex
		words []string
	)

	go func() {
		for item, err := range items {
			word := cmp.Or(item.Event.Text, string(item.Type))
			if errors.Is(err, segue.ErrNotFound) {
				word = "none"
			}

			mu.Lock()
			words = append(words, word)
			mu.Unlock()
		}
	}()

	return func() string {
		mu.Lock()
		defer mu.Unlock()

		return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
	}
}

func TestFollowersGetTheLastEvent(t *testing.T) {
	t.Parallel()

	state := schema.MustDefine[sale]("sale", 1)
	notes, note := node.DeclareStream[saleNote](state, "notes"), node.Declare[saleNote, struct{}](state, "note")
	sales := node.NewKind(state, notes.In(func(s *sale) *node.EventLog[saleNote] { return &s.Log }, node.Retention{Count: 10}),
		note.On(func(t *node.Turn, s *sale, m saleNote) (struct{}, error) {
			switch {
			case m.After > 0:
				return struct{}{}, t.After("close", m.After, saleNote{Text: m.Text, End: m.End})
			case m.End:
				t.End()
			}

			return struct{}{}, notes.Append(t, s, m)
		}))
	opened, closed := saleNote{Text: "opened"}, saleNote{Text: "closed", End: true}

	for name, tt := range map[string]struct {
		before, then []saleNote
		moves        bool
		want         string
	}{
		"call":       {before: []saleNote{opened}, then: []saleNote{closed}, want: "opened closed none"},
		"first turn": {then: []saleNote{closed}, want: "none closed none"},
		"recreated":  {before: []saleNote{opened}, then: []saleNote{closed, {Text: "again"}}, want: "opened closed reset again"},
		"moving":     {before: []saleNote{opened}, then: []saleNote{closed}, moves: true, want: "opened closed none"},
		"timer": { // after the process's cached replies have expired
			before: []saleNote{opened, {Text: "closed", End: true, After: 3 * time.Minute}}, want: "opened closed none",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, ctx := seguetest.New(t), t.Context()
				cfg := node.Config{Release: "1.0.0", Shards: 1, Kinds: []node.Kind{sales}, NoAutoRollout: true}
				cfg.Gateway, cfg.GatewayNoToken = ":8080", true
				owner := c.Start(cfg)
				cfg.Release = "1.0.1"
				edge := c.Start(cfg)
				send := func(list []saleNote) {
					for _, m := range list {
						_, err := note.Call(ctx, owner.Node, "a", m)
						succeeds(t, err)
					}
				}

				gateway, err := client.New(client.Config{Gateways: []string{edge.Addrs().Gateway}, Transport: edge.HTTPClient().Transport})
				succeeds(t, err)
				send(tt.before)

				followers := []func() string{
					transcribe(notes.Follow(ctx, edge.Node, "a", stream.Oldest)),
					transcribe(notes.Client().Follow(ctx, gateway, "a", stream.Oldest)),
					transcribe(notes.Follow(ctx, owner.Node, "a", stream.Oldest)),
				}

				c.Advance(time.Second)
				send(tt.then)

				if tt.moves {
					c.Rollout("1.0.1")
				}

				if tt.then == nil {
					c.Advance(3 * time.Minute)
				}

				c.Advance(3 * time.Second)

				for i, heard := range followers {
					if got := strings.Replace(heard(), "none reset", "reset", 1); got != tt.want {
						t.Errorf("follower %d got %q, want %q", i, got, tt.want)
					}
				}

				late := transcribe(notes.Follow(ctx, edge.Node, "a", stream.Oldest))
				c.Advance(time.Second)

				if got := late(); strings.Contains(got, "closed") {
					t.Errorf("a late follower got %q, want that the log is deleted", got)
				}
			})
		})
	}
}
