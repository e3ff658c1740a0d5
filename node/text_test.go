package node_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// cutText ends inside a UTF-8 sequence, like an error that quotes truncated input.
const cutText = "no street is called caf\xc3"

// refuserKind counts, and refuses with a text that is no UTF-8.
func refuserKind() node.Kind {
	return node.NewKind(schema.MustDefine[counter]("refuser", 1),
		node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) {
			c.N += m.By
			if m.By < 0 {
				return sum{}, errors.New(cutText)
			}

			return sum{c.N}, nil
		}),
	)
}

// A handler's error text may contain any bytes. Local and remote callers receive it as a handler error, and their
// next call runs.
func TestErrorsOfAnyBytes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{refuserKind()}}, node.Config{Kinds: []node.Kind{refuserKind()}})

		for i := range 16 {
			process := fmt.Sprintf("refuser/%d", i)

			for k, n := range c.Nodes() {
				_, err := node.Call[sum](c.ctx, n.Node, process, add{By: -1})
				fails(t, err, segue.ErrHandler, "no street is called caf")

				wantAdd(t, n, process, 1, int64(k+1))
			}
		}
	})
}

// Processes that cannot move are quarantined even if the reason exceeds the Raft log's limit and would be cut
// inside a UTF-8 sequence.
func TestReasonsOfAnyLength(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reasons := []string{strings.Repeat("é", 2000), "x" + strings.Repeat("é", 2000), cutText}
		up := func(_ *schema.Ctx, c cart) (basket, error) { return basket{}, errors.New(reasons[c.N]) }
		down := func(_ *schema.Ctx, b basket) (cart, error) { return cart{b.Items}, nil }
		next := node.NewKind(schema.MustDefine[basket]("cart", 2, schema.Typed(1, "Carts become baskets.", up, down)))

		c := newNodes(t, node.Config{Kinds: []node.Kind{cartKind()}}, node.Config{Release: "1.0.1", Kinds: []node.Kind{next}})
		for i := range reasons {
			mustCall[sum](t, c.Node(0), fmt.Sprintf("cart/%d", i), add{By: int64(i)})
		}

		r := c.rollOut(c.Node(0), "1.0.1")
		if r.Phase != admin.Completed || int(r.Ledger.Quarantined) != len(reasons) {
			t.Errorf("the rollout is %s with %d quarantined processes, want it completed without %d", r.Phase, r.Ledger.Quarantined, len(reasons))
		}
	})
}

type (
	label struct {
		Text string `json:"Text"`
	}
	sticker struct{ Words string }
)

// labelKind adds to a text, and names a timer after what it adds, at both releases.
func labelKind[S any](s *schema.Kind[S], text func(*S) *string) node.Kind {
	return node.NewKind(s, node.On("add", func(t *node.Turn, l *S, m label) (label, error) {
		*text(l) += m.Text

		return label{*text(l)}, t.After("forget "+m.Text, time.Hour, m)
	}))
}

// Strings of states, messages, replies and timers may have any bytes, as in Go. They go to the next release
// and back; in JSON, U+FFFD stands for what is no text.
func TestStatesOfAnyBytes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t,
			node.Config{Kinds: []node.Kind{labelKind(schema.MustDefine[label]("label", 1), func(l *label) *string { return &l.Text })}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{labelKind(
				schema.MustDefine[sticker]("label", 2, schema.Lens(1, "Labels have words.", schema.Rename("Text", "Words"))),
				func(s *sticker) *string { return &s.Words },
			)}})

		want := ""

		for _, release := range []string{"", "1.0.1", "1.0.0"} {
			if release != "" {
				c.moveAll(c.Node(0), release)
			}

			for _, n := range c.Nodes() {
				want += "\xff\x00é\xc3"

				if got, err := node.Call[label](c.ctx, n.Node, "label/1", label{"\xff\x00é\xc3"}); err != nil || got.Text != want {
					t.Errorf("after the rollout to %q, through %s: %q, %v, want %q", release, n.Name(), got.Text, err, want)
				}
			}
		}

		status, body := send(c.ctx, t, c.Node(0), "label/1/add", "", `{"Text":""}`)

		var got label
		if err := json.Unmarshal([]byte(body), &got); err != nil || status != http.StatusOK || got.Text != string([]rune(want)) {
			t.Errorf("through a gateway: %d %s, %v, want %q", status, body, err, string([]rune(want)))
		}
	})
}
