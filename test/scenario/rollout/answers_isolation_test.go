//go:build scenarios

package rollout_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	tally    struct{ N int64 }
	addition struct{ N int64 }
	peek     struct{}
)

func rehearse(t *testing.T, c *seguetest.Cluster, req admin.RehearsalRequest) admin.Rehearsal {
	t.Helper()

	r, err := c.Admin().Rehearse(t.Context(), req, nil)
	if err != nil || r.Result != admin.RehearsalPassed {
		t.Fatalf("rehearsal = %+v, %v", r, err)
	}

	return r
}

func TestTrialsReachNothingLive(t *testing.T) {
	t.Parallel()

	type (
		spread   struct{}
		scribble struct{}
		ask      struct{}
		sneak    struct{}
		charge   struct{}
		hang     struct{}
	)

	var outside, activations atomic.Int64

	kinds := func(self *atomic.Pointer[node.Node], hung <-chan struct{}) []node.Kind {
		increment := func(ctx context.Context) (struct{}, error) {
			return node.Call[struct{}](ctx, self.Load(), "counter/other", addition{1})
		}

		return []node.Kind{
			node.NewKind(schema.MustDefine[tally]("counter", 1), node.Pure(),
				node.On("add", func(_ *node.Turn, c *tally, m addition) (struct{}, error) { c.N += m.N; return struct{}{}, nil }),
				node.On("spread", func(t *node.Turn, _ *tally, _ spread) (struct{}, error) {
					t.Log().Error("logged by a trial")
					t.After("soon", time.Millisecond, addition{1})

					return struct{}{}, t.Send("counter/other", addition{1})
				}),
				node.Query("scribble", func(_ *node.Turn, c *tally, _ scribble) (struct{}, error) { c.N = -1; return struct{}{}, nil }),
				node.Query("ask", func(t *node.Turn, _ *tally, _ ask) (struct{}, error) { return increment(t.Context()) }),
				node.Query("sneak", func(*node.Turn, *tally, sneak) (struct{}, error) { return increment(context.Background()) }),
				node.Query("hang", func(*node.Turn, *tally, hang) (struct{}, error) { <-hung; return struct{}{}, nil }),
				node.Query("read", func(_ *node.Turn, c *tally, _ peek) (tally, error) { return *c, nil })),
			node.NewKind(schema.MustDefine[tally]("till", 1),
				node.OnActivate(func(context.Context, string, *tally) (func(node.Reason), error) {
					activations.Add(1)

					return func(node.Reason) {}, nil
				}),
				node.On("charge", func(*node.Turn, *tally, charge) (struct{}, error) { outside.Add(1); return struct{}{}, nil }),
				node.Query("read", func(_ *node.Turn, c *tally, _ peek) (tally, error) { return *c, nil })),
		}
	}

	synctest.Test(t, func(t *testing.T) {
		var first, second atomic.Pointer[node.Node]

		hung := make(chan struct{})
		defer close(hung)

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(node.Config{Release: "1.0.0", Kinds: kinds(&first, hung)})
		next := c.Start(node.Config{Release: "1.1.0", Kinds: kinds(&second, hung)})
		first.Store(old.Node)
		second.Store(next.Node)

		for address, message := range map[string]any{"counter/one": addition{5}, "counter/other": addition{5}, "till/one": charge{}} {
			if _, err := node.Call[struct{}](t.Context(), old.Node, address, message); err != nil {
				t.Fatal(err)
			}
		}

		r := rehearse(t, c, admin.RehearsalRequest{To: "1.1.0"}).Answers
		c.Advance(5 * time.Second)

		for handler, reason := range map[string]string{
			"counter.ask": "calls another process", "counter.sneak": "calls another process", "counter.hang": "in time",
			"till.charge": "node.Pure", "till.read": "activation hook",
		} {
			if !slices.ContainsFunc(r.NotCompared, func(n admin.NotCompared) bool { return n.Handler == handler && strings.Contains(n.Reason, reason) }) {
				t.Errorf("want %s not to be compared (%s); got %+v", handler, reason, r.NotCompared)
			}
		}

		if r.Verdict != admin.AnswersPass || len(r.Compared) != 4 {
			t.Errorf("report is %+v", r)
		}

		for _, key := range []string{"one", "other"} {
			if got, err := node.Call[tally](t.Context(), old.Node, "counter/"+key, peek{}); err != nil || got.N != 5 {
				t.Errorf("counter %s = %d, %v; want 5", key, got.N, err)
			}
		}

		if outside.Load() != 1 || activations.Load() != 1 || strings.Contains(old.Logs()+next.Logs(), "logged by a trial") {
			t.Errorf("%d charges and %d activations, want 1 each, and no log entry", outside.Load(), activations.Load())
		}
	})
}

func TestValuesAndMessagesOnRequest(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(plain("1.0.0", oldBank()))
		c.Start(plain("1.1.0", newBank("rounding")))

		if _, err := node.Call[struct{}](t.Context(), old.Node, "account/0", open{0}); err != nil {
			t.Fatal(err)
		}

		req := admin.RehearsalRequest{To: "1.1.0"}
		if r := rehearse(t, c, req).Answers; !slices.ContainsFunc(r.NotCompared, func(n admin.NotCompared) bool { return n.Handler == "account.interest" }) {
			t.Errorf("a handler without samples is not reported: %+v", r)
		}

		req.Messages = &[]admin.SampleMessage{{Kind: "account", Handler: "interest", Message: json.RawMessage(`{"PerMille": 17}`)}}
		if d := find(rehearse(t, c, req).Answers, "interest", "reply.Cents"); d.Processes != 1 || d.Example != nil {
			t.Errorf("without values: %+v", d)
		}

		req.Values = true
		want := admin.DifferenceExample{Key: "0", Message: `{"PerMille":17}`, Old: "11", New: "12"}

		if d := find(rehearse(t, c, req).Answers, "interest", "reply.Cents"); d.Example == nil || *d.Example != want {
			t.Errorf("example is %+v, want %+v", d.Example, want)
		}

		req.Samples()[0].Handler = "typo"
		if r, err := c.Admin().Rehearse(t.Context(), req, nil); err != nil || r.Result != admin.RehearsalIncomplete || !strings.Contains(r.Unfinished[0], `no message "typo"`) {
			t.Errorf("with an unknown handler: %+v, %v", r, err)
		}
	})
}

// The newer release converts, so on the way back the owner does.
func TestComparisonWithAnOlderSchema(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, 5, newBank("changed handler"))
		b.Start(plain("0.9.0", oldBank()))

		r := rehearse(t, b.Cluster, admin.RehearsalRequest{To: "0.9.0"}).Answers
		if len(r.Differences) != 1 || find(r, "deposit", "state.Dollars").Processes != 5 {
			t.Errorf("report is %+v", r)
		}
	})
}
