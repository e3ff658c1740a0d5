//go:build scenarios

package node_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A process that cannot be written down costs itself, and nothing else that its node has.
func TestCheckpointWithoutAProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "long", DataDir: t.TempDir(), Shards: 4, Checkpoint: true, Kinds: []node.Kind{counterKind(), draftKind()}}
		n := c.Start(cfg)

		for i := range 10 {
			mustCall[sum](t, n, counterOf(i), add{By: int64(i)})
		}

		mustCall[sum](t, n, "article/immovable", sum{1})
		c.Advance(2 * time.Second)

		c.stopAll()

		if !n.Log.Has("level=ERROR", "process=article/immovable", "cannot encode") {
			t.Error("the process that is not kept is not in the log with the reason")
		}

		n = c.Start(cfg)

		for i := range 10 {
			wantSum(t, n, counterOf(i), int64(i))
		}

		_, err := node.Call[sum](c.ctx, n.Node, "article/immovable", sum{1})
		fails(t, err, segue.ErrProcessLost)

		var losses []admin.Loss

		c.Await("it is among the losses", func() bool {
			losses, err = n.Admin().Losses(c.ctx)

			return err != nil || len(losses) > 0
		})

		if err != nil || len(losses) != 1 || !slices.Equal(losses[0].Processes, []string{"article/immovable"}) {
			t.Fatalf("Losses() = %+v, %v, want that of article/immovable", losses, err)
		}

		if _, err := n.Admin().AcceptLosses(c.ctx, admin.AcceptRequest{All: true, Seen: losses[0].Index}); err != nil {
			t.Fatal(err)
		}

		mustCall[sum](t, n, "article/immovable", sum{1})
	})
}

// The same of a process that stayed behind when its shard moved: it is listed with that shard.
func TestCheckpointWithoutAQuarantinedProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var cfgs []node.Config
		for _, release := range []string{"1.0.0", "1.0.1"} {
			cfgs = append(cfgs, node.Config{
				Name: "at-" + release, Release: release, DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{draftKind()},
			})
		}

		c := newNodes(t, cfgs...)

		mustCall[sum](t, c.Node(0), "article/immovable", sum{1})
		c.Advance(2 * time.Second)

		most := 1
		if r := c.follow(c.Node(0), admin.StartRequest{To: "1.0.1", MaxQuarantined: &most}); r.Ledger.Quarantined != 1 {
			t.Fatalf("%d processes stayed behind, want 1", r.Ledger.Quarantined)
		}

		c.restart(cfgs...)

		operator := c.Node(0).Admin()

		c.Await("it is among the losses", func() bool {
			losses, err := operator.Losses(c.ctx)

			return err == nil && len(losses) == 1 && slices.Equal(losses[0].Processes, []string{"article/immovable"})
		})

		if _, err := operator.ResetProcess(c.ctx, "article/immovable"); err != nil {
			t.Fatal(err)
		}

		mustCall[sum](t, c.Node(1), "article/immovable", sum{1})
	})
}
