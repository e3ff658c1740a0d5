package node_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestDeadLettersOutlastACheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{Name: "only", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{
			node.NewKind(schema.MustDefine[wallet]("clerk", 1),
				node.On("spend", func(t *node.Turn, _ *wallet, _ spend) (struct{}, error) { return struct{}{}, t.Send("clerk/a", paid{}) }),
				node.On("paid", func(*node.Turn, *wallet, paid) (struct{}, error) { panic("out of order") }),
				retryEvery(time.Second, 1)),
		}}
		c, ctx := newNodes(t, cfg), t.Context()

		mustCall[struct{}](t, c.Node(0), "clerk/a", spend{})

		for restarts := range 3 {
			if restarts > 0 {
				c.restart(cfg)
			}

			operator := c.Node(0).Admin()

			c.Await("the dead letter is listed", func() bool {
				list, err := operator.DeadLetters(ctx, "")

				return err == nil && len(list.Letters) == 1
			})
		}
	})
}

// Dead letters outlive the end, the move, the rebirth and the reset of their sender.
func TestDeadLetters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var (
			received atomic.Int64
			list     admin.DeadLetters
		)

		kinds := []node.Kind{walletKind(), node.NewKind(schema.MustDefine[wallet]("clerk", 1),
			node.On("paid", func(*node.Turn, *wallet, paid) (struct{}, error) {
				received.Add(1)

				return struct{}{}, nil
			}, node.MustExist()),
			node.On("hire", func(*node.Turn, *wallet, spend) (struct{}, error) { return struct{}{}, nil }))}
		c := newNodes(t, node.Config{Shards: 4, Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})
		ctx, operator := t.Context(), c.Node(0).Admin()

		must := func(_ any, err error) {
			t.Helper()

			if err != nil {
				t.Fatal(err)
			}
		}
		listed := func(n int) {
			t.Helper()
			c.Await("the dead letters are listed", func() bool {
				var err error
				list, err = operator.DeadLetters(ctx, "")

				return err == nil && len(list.Letters) == n && len(list.Errors) == 0
			})
		}

		must(node.Call[struct{}](ctx, c.Node(0).Node, "wallet/a", spend{To: []string{"clerk/a", "clerk/a", "clerk/a"}, Cents: 1, Last: true}))
		listed(3)
		node.Rest(c.Node(0).Node)
		c.rollOut(c.Node(0), "1.0.1")
		node.Rest(c.Node(1).Node)
		must(node.Call[struct{}](ctx, c.Node(0).Node, "wallet/a", spend{}))
		must(operator.ResetProcess(ctx, "wallet/a"))
		listed(3)

		if d := list.Letters[0]; d.Process != "wallet/a" || d.To != "clerk/a" || d.Message != "paid" || !strings.Contains(d.Reason, "does not exist") {
			t.Errorf("dead letter = %+v", d)
		}

		for i, want := range []string{"\nsegue_dead_letters 0\n", "\nsegue_dead_letters 3\n"} {
			if _, text := c.Node(i).Probe(ctx, "/metrics"); !strings.Contains(text, want) {
				t.Errorf("the metrics of node %d lack %q", i, want)
			}
		}

		first := admin.DeadLetterRequest{Process: "wallet/a", IDs: []string{list.Letters[0].ID}}
		must(operator.ResolveDeadLetters(ctx, admin.DiscardDeadLetters, first))

		for _, tt := range []struct {
			req  admin.DeadLetterRequest
			want error
		}{
			{first, segue.ErrNotFound},
			{admin.DeadLetterRequest{Process: "wallet/none", All: true}, segue.ErrNotFound},
			{admin.DeadLetterRequest{Process: "wallet/a"}, segue.ErrBadRequest},
			{admin.DeadLetterRequest{Process: "wallet/a", IDs: []string{"02"}}, segue.ErrBadRequest},
		} {
			if _, err := operator.ResolveDeadLetters(ctx, admin.DiscardDeadLetters, tt.req); !errors.Is(err, tt.want) {
				t.Errorf("discard %+v = %v, want %v", tt.req, err, tt.want)
			}
		}

		all := admin.DeadLetterRequest{Process: "wallet/a", All: true}
		must(operator.ResolveDeadLetters(ctx, admin.RetryDeadLetters, all))
		listed(2) // they failed again
		mustCall[struct{}](t, c.Node(0), "clerk/a", spend{})
		must(operator.ResolveDeadLetters(ctx, admin.RetryDeadLetters, all))
		c.Await("both are delivered", func() bool { return received.Load() == 2 })
		listed(0)
	})
}
