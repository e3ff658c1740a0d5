package node_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// Three nodes of a release give everything to three of the next one, in which
// messages have another version, take it back twice, once by an abort, and give it
// again, under calls through all six; then the old ones stop at once, voters and
// leader among them.
func TestRolloutUnderLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		for range 3 {
			c.Launch(node.Config{Expect: 3, Shards: 64, Kinds: []node.Kind{countersOf("1.0.0")}})
		}

		for range 3 {
			c.Launch(node.Config{Release: "1.0.1", Kinds: []node.Kind{countersOf("1.0.1")}})
		}

		c.WaitReady(c.Nodes()...)

		l := &load{c: c, acked: make([]atomic.Int64, 400)}
		l.add = func(ctx context.Context, n *testcluster.Node, address string) error {
			_, err := addThrough(ctx, n.Node, n.Name().Release, address)

			return err
		}
		l.start(c.Nodes())

		operator := l.nodes[2] // one node for all: the log of another may not show yet that a rollout has ended

		for i, to := range []string{"1.0.1", "1.0.0", "1.0.1"} {
			if i == 2 {
				abortInTheMiddle(c, operator.Admin(), to)
			}

			r := c.rollOut(operator, to)
			if r.Phase != admin.Completed || r.Ledger.Lost != 0 || len(r.Ledger.Held) != 0 {
				t.Errorf("rollout to %s: %+v", to, r)
			}
		}

		l.stop()
		c.MustStop(c.Nodes()[:3]...)

		l.nodes = c.Nodes()
		l.check()

		// The new nodes can be written: they vote and lead.
		l.start(c.Nodes())
		c.Advance(200 * time.Millisecond)
		l.check()
	})
}

// abortInTheMiddle starts a rollout and sends it back when something has moved.
func abortInTheMiddle(c *nodes, operator *admin.Client, to string) {
	c.tb.Helper()

	r := c.begin(operator, admin.StartRequest{To: to, BakeMS: time.Hour.Milliseconds()}) // it cannot end before it is aborted
	c.awaitRollout(operator, r, func(r admin.Rollout) bool { return r.Ledger.Moved > 0 })
	c.abort(operator, r)

	r = c.awaitRollout(operator, r, ended)
	if r.Phase != admin.RolledBack || r.Ledger.Lost != 0 {
		c.tb.Errorf("the aborted rollout to %s: %+v", to, r)
	}
}

// Two operators start a rollout at the same time. The second one is told about the
// first.
func TestSecondRollout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 16}, node.Config{Kinds: kinds, Release: "1.0.1"})

		var before *ownership.Table // the table on which the second operator's request is based

		_, err := node.Begin(c.ctx, c.Node(1).Node, func(table *ownership.Table) (ownership.RolloutStart, segue.Revision, error) {
			before = table.Clone()

			return ownership.RolloutStart{}, 0, segue.ErrRefused
		})
		if !errors.Is(err, segue.ErrRefused) {
			t.Fatal(err)
		}

		c.begin(c.Node(1).Admin(), admin.StartRequest{To: "1.0.1", BakeMS: time.Hour.Milliseconds()})

		_, err = node.Begin(c.ctx, c.Node(1).Node, func(table *ownership.Table) (ownership.RolloutStart, segue.Revision, error) {
			if before != nil {
				table, before = before, nil
			}

			cmd, err := rollout.Start(table, rollout.Request{ID: "second", To: "1.0.1"}, time.Now().UnixMilli())

			return cmd, 0, err
		})
		if !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), "rollout 1 to release 1.0.1 is ") {
			t.Errorf("a second rollout = %v, want it refused with what the first one does", err)
		}
	})
}

// A rollout that goes on by itself while a person decides about it does not refuse
// that: the decision is made again.
func TestDecisionThatCameLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 16}, node.Config{Kinds: kinds, Release: "1.0.1"})

		r := c.begin(c.Node(1).Admin(), admin.StartRequest{To: "1.0.1", BakeMS: time.Hour.Milliseconds()})

		times := 0

		err := node.Advance(c.ctx, c.Node(1).Node, func(table *ownership.Table) (ownership.RolloutAdvance, bool, error) {
			times++
			cmd, err := rollout.Abort(table, r.Revision, "a test", time.Now().UnixMilli())

			if times == 1 {
				cmd.FromPhase = ownership.Paused // as if it had been so
			}

			return cmd, false, err
		})
		if err != nil || times < 2 {
			t.Errorf("a decision about a phase that is over = %v after %d tries, want it made again", err, times)
		}
	})
}
