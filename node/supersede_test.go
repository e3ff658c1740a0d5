package node_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// While one release is on its way a better one comes, and then a still better one while
// that bakes. Everybody keeps calling.
func TestSupersede(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 32}, node.Config{Kinds: kinds},
			node.Config{Kinds: kinds, Release: "1.0.1"}, node.Config{Kinds: kinds, Release: "1.0.2"}, node.Config{Kinds: kinds, Release: "1.0.3"})
		operator := c.Node(0).Admin()
		l := c.startLoad(c.Nodes(), 200)

		// supersede asks until there is room, as the command line does.
		supersede := func(to string) (r admin.Rollout) {
			t.Helper()

			req := admin.StartRequest{To: to, BakeMS: time.Hour.Milliseconds(), RequestID: "to-" + to, Reason: "better", Supersede: true}

			c.Await("a rollout to "+to+" starts", func() bool {
				var err error
				r, err = operator.StartRollout(c.ctx, req)
				if err != nil && !errors.Is(err, segue.ErrRetry) {
					t.Fatal(err)
				}

				return err == nil
			})

			return r
		}

		first := c.begin(operator, admin.StartRequest{
			To: "1.0.1", Stages: []int{50, 100}, StageMS: admin.StageHold, BakeMS: time.Hour.Milliseconds(),
		})

		c.awaitPhase(operator, first, admin.Paused)

		if _, err := operator.StartRollout(c.ctx, admin.StartRequest{To: "1.0.2"}); !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), "or supersede it") {
			t.Errorf("a second rollout that does not ask for more = %v, want it refused", err)
		}

		second := supersede("1.0.2")

		first = c.awaitPhase(operator, first, admin.RolledBack)
		if !strings.HasPrefix(first.Message, "superseded with 1.0.2 by ") || !strings.HasSuffix(first.Message, ": better") {
			t.Errorf("the first rollout says %q", first.Message)
		}

		second = c.awaitPhase(operator, second, admin.Baking)
		third := supersede("1.0.3")
		second = c.awaitPhase(operator, second, admin.Completed)
		third = c.awaitPhase(operator, third, admin.Baking)

		if second.From != "1.0.0" || third.From != "1.0.2" {
			t.Errorf("the rollouts came from %s and %s, want 1.0.0 and 1.0.2", second.From, third.From)
		}

		l.check()

		for _, r := range []admin.Rollout{first, second, third} {
			if r.Ledger.Lost != 0 || len(r.Ledger.Held) != 0 {
				t.Errorf("rollout %d to %s: %+v", r.Revision, r.To, r.Ledger)
			}
		}
	})
}
