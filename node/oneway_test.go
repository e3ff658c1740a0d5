package node_test

import (
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// An irreversible change is refused as a rollout, since the old nodes must store the results of the new ones. It
// is deployed by stopping all nodes with checkpoints.
func TestOneWayTakesAStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type tally struct{ Tens int64 }

		up := schema.OneWay(1, "Only tens are counted.", func(_ *schema.Ctx, c counter) (tally, error) { return tally{c.N / 10}, nil })
		tens := node.NewKind(schema.MustDefine[tally]("counter", 2, up),
			node.Query("get", func(_ *node.Turn, s *tally, _ struct{}) (sum, error) { return sum{s.Tens}, nil }))

		c := newNodes(t)

		cfg := node.Config{
			Name: "a", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{counterKind()},
		}
		old := c.Start(cfg)

		mustCall[sum](t, old, "counter/1", add{By: 57})

		next := c.Launch(node.Config{Release: "2.0.0", Kinds: []node.Kind{tens}})
		c.awaitRejected(next)

		_, err := old.Admin().StartRollout(c.ctx, admin.StartRequest{To: "2.0.0"})
		says(t, err, "Only tens are counted.", "--checkpoint")

		c.stopAll()

		cfg.Release, cfg.Kinds = "2.0.0", []node.Kind{tens}
		again := c.Start(cfg)

		wantSum(t, again, "counter/1", 5)
	})
}
