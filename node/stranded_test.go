package node_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	auditThenAdd struct{ To string }
	audited      struct{}
)

// auditingCounter is a release of counters with a message that the one before it lacks.
func auditingCounter() node.Kind {
	return counterWith(schema.MustDefine[counter]("counter", 1),
		node.On("audit", func(*node.Turn, *counter, audited) (struct{}, error) { return struct{}{}, nil }),
		node.On("both", func(t *node.Turn, _ *counter, m auditThenAdd) (struct{}, error) {
			return struct{}{}, errors.Join(t.Send(m.To, audited{}), t.Send(m.To, audited{}), t.Send(m.To, add{By: 1}))
		}))
}

func (c *nodes) deadLettersOf(n *testcluster.Node, sender string) admin.DeadLetters {
	c.tb.Helper()

	list, err := n.Admin().DeadLetters(c.tb.Context(), sender)
	if err != nil || len(list.Errors) > 0 {
		c.tb.Fatalf("DeadLetters() = %+v, %v", list, err)
	}

	return list
}

func TestMessageOfAWithdrawnRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 2, Kinds: []node.Kind{counterKind()}}, node.Config{Release: "1.1.0", Kinds: []node.Kind{auditingCounter()}})
		old, next := c.Node(0), c.Node(1)
		r := c.awaitPhase(old.Admin(), c.begin(old.Admin(), admin.StartRequest{To: "1.1.0", Stages: []int{50, 100}, StageMS: admin.StageHold}), admin.Paused)

		var sender, receiver string

		for i := 0; sender == "" || receiver == ""; i++ {
			if _, err := node.Call[struct{}](c.ctx, next.Node, counterOf(i), audited{}); err == nil {
				sender = counterOf(i)
			} else {
				receiver = counterOf(i)
			}
		}

		wantAdd(t, old, receiver, 0, 0)
		mustCall[struct{}](t, next, sender, auditThenAdd{To: receiver})
		c.abort(old.Admin(), r)
		c.Advance(45 * time.Second)

		// While a member defines the message, it waits.
		for _, of := range []string{"", sender} {
			list := c.deadLettersOf(next, of)
			if w := list.Waiting; len(list.Letters) > 0 || len(w) != 1 || w[0].Count != 3 || w[0].Message != "audit" || w[0].To != receiver {
				t.Fatalf("DeadLetters(%q) = %+v, want three waiting messages", of, list)
			}
		}

		c.awaitPage(old, "/metrics", http.StatusOK, "segue_waiting_messages 3")
		c.MustStop(next)
		c.Advance(45 * time.Second)
		wantSum(t, old, receiver, 1)

		if list := c.deadLettersOf(old, ""); len(list.Waiting) > 0 || len(list.Letters) != 2 || lacks(list.Letters[1].Reason, []string{"no member"}) {
			t.Errorf("DeadLetters() = %+v, want two letters and nothing waiting", list)
		}
	})
}

func TestServed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		next := node.Config{Release: "1.1.0", Kinds: []node.Kind{auditingCounter()}}
		c := newNodes(t, node.Config{Shards: 2, Kinds: []node.Kind{counterKind()}}, next)
		old, n := c.Node(0), c.Node(1)

		want := func(message any, want bool) {
			t.Helper()

			if got, err := n.Served("counter", message); got != want || err != nil {
				t.Errorf("Served(%T) = %t, %v, want %t", message, got, err, want)
			}
		}

		want(add{}, true)
		want(audited{}, false)
		c.moveAll(n, "1.1.0")
		want(audited{}, false) // an undo is still possible
		c.MustStop(old)
		want(audited{}, true)

		_, err := n.Served("counter", paid{})
		fails(t, err, segue.ErrUnknownMessage)
	})
}

func TestReleaseThatStrandsTimers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		renamed := []node.Kind{counterNaming("increase")}
		c := newNodes(t, node.Config{Shards: 2, Kinds: []node.Kind{counterNaming("add")}})

		mustCall[struct{}](t, c.Node(0), "counter/a", addLater{After: 10 * time.Second})

		next := c.Launch(node.Config{Release: "1.1.0", Kinds: renamed})
		c.awaitPage(next, "/readyz?verbose", http.StatusServiceUnavailable, "counter.add", "1, such as in counter/a", "node.RenamedFrom")

		// Neither a declared name nor a rollback is held back.
		c.Start(node.Config{Release: "1.2.0", Kinds: []node.Kind{counterNaming("increase", node.RenamedFrom("add"))}})
		c.Start(node.Config{Release: "0.9.0", Kinds: renamed})
		wantSum(t, c.Node(0), "counter/a", 0)

		c.WaitReady(next)
		wantSum(t, c.Node(0), "counter/a", 1)
	})
}

func TestStrandedTimersInBlocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{Shards: 1, Kinds: []node.Kind{counterNaming("add")}}
		c := newNodes(t, cfg)
		first := c.Node(0)

		for i := range 20 {
			mustCall[struct{}](t, first, counterOf(i), addLater{After: time.Hour})
		}

		c.Start(cfg)
		c.MustStop(first)

		next := c.Launch(node.Config{Release: "1.1.0", Kinds: []node.Kind{counterNaming("increase")}})
		c.awaitPage(next, "/readyz?verbose", http.StatusServiceUnavailable, "counter.add", "(20, such as")
	})
}

func TestRemovedKindIsCounted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 2, Kinds: []node.Kind{counterKind()}}, node.Config{Release: "1.1.0", Kinds: []node.Kind{walletKind()}})
		old, next := c.Node(0), c.Node(1)

		wantAdd(t, old, counterOf(0), 1, 1)
		wantAdd(t, old, counterOf(1), 1, 1)
		c.moveAll(old, "1.1.0")
		c.awaitHealthOf(next, admin.Degraded, "2 processes are parked")
		c.MustStop(old)

		for i := range 2 {
			if _, err := next.Admin().ResetProcess(c.ctx, counterOf(i)); err != nil {
				t.Fatal(err)
			}
		}

		c.awaitHealthOf(next, admin.Healthy)

		_, err := next.Admin().ResetProcess(c.ctx, counterOf(0))
		fails(t, err, segue.ErrUnknownKind)
	})
}
