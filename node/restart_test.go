//go:build scenarios

package node_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// All nodes of a cluster stop at once and start again with their directories: it is
// the same cluster, and what it kept goes on.
func TestStopAndStartOfEverything(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { stopAndStart(t, true) })
}

// If they kept nothing, the loss is counted, and nothing starts anew unless its kind
// says so.
func TestStopWithoutCheckpoints(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { stopAndStart(t, false) })
}

func stopAndStart(t *testing.T, keep bool) {
	t.Helper()

	c := newNodes(t)

	var configs []node.Config

	for i := range 3 {
		configs = append(configs, node.Config{
			Name: fmt.Sprintf("all-%d", i), Expect: 3, Shards: 64, DataDir: t.TempDir(), Checkpoint: keep,
			Kinds: []node.Kind{counterKind()},
		})
	}

	c.restart(configs...)

	for i := range 50 {
		mustCall[sum](t, c.Node(0), counterOf(i), add{By: int64(i)})
	}

	before, err := c.Node(0).Admin().Status(c.ctx)
	if err != nil {
		t.Fatal(err)
	}

	rounds := 1
	if keep {
		rounds = 2 // the second stop comes while shards still move to the node that stops last
	}

	for range rounds {
		c.restart(configs...)

		for i := range 50 {
			got, err := node.Ask[sum](c.ctx, c.Node(i%3).Node, counterOf(i), "get", nil)

			switch {
			case keep && (err != nil || got.N != int64(i)):
				t.Errorf("%s = %v, %v after the stop, want %d", counterOf(i), got, err, i)
			case !keep:
				says(t, err, "may have been lost")
			}
		}
	}

	after, err := c.Node(0).Admin().Status(c.ctx)
	if err != nil || after.ID != before.ID || after.Generation != 1 || (after.Losses.Losses == 0) != keep {
		t.Errorf("status after the stop: %+v, %v, want cluster %s", after, err, before.ID)
	}
}

// A node that stops during a long outage keeps the request IDs from before it, because unanswered callers retry
// once the cluster is back.
func TestRequestIdsOutliveAStopInAnOutage(t *testing.T) {
	t.Parallel()

	inRack(t, "three nodes", node.Config{Expect: 3, Checkpoint: true}, func(t *testing.T, r *rack) {
		t.Helper()

		pay := func(n *testcluster.Node) {
			for i := range rackCounters {
				got, err := node.CallOnce[sum](t.Context(), n.Node, "payment", counterOf(i), add{By: 1})
				if err != nil || got.N != int64(i)+1 {
					t.Errorf("%s = %v, %v, want %d: it was paid once", counterOf(i), got, err, i+1)
				}
			}
		}

		list := r.form(3)
		pay(list[0])
		r.block(transport.Raft)
		time.Sleep(handoff.Retention + time.Minute)
		r.MustStop(list...)
		r.Network().CutWhere(nil)
		r.boot(0, 0)
		r.boot(1, 1)
		pay(r.boot(2, 2))
	})
}

// The first node to restart knows its own status, but not yet the status of the others.
func TestRaftListOfTheFirstThatIsBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfgs := make([]node.Config, 3)
		for i := range cfgs {
			cfgs[i] = node.Config{Name: fmt.Sprintf("back-%d", i), Expect: 3, DataDir: t.TempDir(), Kinds: []node.Kind{counterKind()}}
		}

		c.restart(cfgs...)

		c.stopAll()
		n := c.Launch(cfgs[0])

		operator := n.Admin()

		var r admin.Raft

		c.Await("the node knows who has the log", func() (ok bool) {
			var err error
			r, err = operator.Raft(c.ctx)

			return err == nil && len(r.Servers) == len(cfgs)
		})

		for _, s := range r.Servers {
			if self := s.Answers; s.Hosting != self || s.Unknown == self {
				t.Errorf("the first node that is back says %+v, want that only it is known to host", s)
			}
		}
	})
}

// A full stop without checkpoints loses only existing processes. A new process can start, unless its shard has
// lost one.
func TestStopLosesOnlyWhatThereWas(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "new", DataDir: t.TempDir(), Shards: 8, Kinds: []node.Kind{counterKind()}}
		c.Start(cfg)

		used, processes := map[segue.ShardID]bool{}, uint64(0)

		for i := range 3 { // at the first stop, the node has never been called
			n := c.restart(cfg)

			var (
				status admin.Status
				err    error
			)

			c.Await("all shards have an owner", func() bool {
				status, err = n.Admin().Status(c.ctx)

				return err != nil || status.Shards.Unowned == 0
			})

			if err != nil || status.Shards.Lost != len(used) || status.Losses.Processes != processes {
				t.Errorf("after %d stops: %+v, %v, want %d lost in %d shards", i+1, status, err, processes, len(used))
			}

			for k := range 20 {
				shard := segue.ShardOf(segue.Address{Kind: "counter", Key: fmt.Sprint(k)}, 8)
				if shard%3 != segue.ShardID(i) {
					continue
				}

				if _, err := node.Call[sum](c.ctx, n.Node, counterOf(k), add{By: 1}); err != nil {
					t.Errorf("after %d stops: the first call of %s, in a shard that held nothing: %v", i+1, counterOf(k), err)
				}

				used[shard] = true
				processes++
			}
		}
	})
}

// A lost process starts anew only after an operator has accepted the loss. That still holds after the next stop.
func TestAcceptedLosses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "accept", DataDir: t.TempDir(), Shards: 4, Kinds: []node.Kind{counterKind()}}
		call := func(n *testcluster.Node, key string) error {
			_, err := node.Call[sum](c.ctx, n.Node, "counter/"+key, add{By: 1})

			return err
		}

		n := c.Start(cfg)

		if err := call(n, "x"); err != nil {
			t.Fatal(err)
		}

		n = c.restart(cfg)
		says(t, call(n, "x"), "may have been lost")

		losses, err := n.Admin().Losses(c.ctx)
		if err != nil || len(losses) != 1 || losses[0].Accepted != 0 {
			t.Fatalf("losses: %+v, %v, want one", losses, err)
		}

		req := admin.AcceptRequest{All: true, Seen: losses[0].Index - 1, Actor: "bob"}
		_, err = n.Admin().AcceptLosses(c.ctx, req)
		says(t, err, "have new losses after log index")

		req.Seen++
		if done, err := n.Admin().AcceptLosses(c.ctx, req); err != nil || len(done.Shards) != 1 || done.Shards[0] != losses[0].Shard {
			t.Errorf("AcceptLosses() = %+v, %v, want shard %d", done, err, losses[0].Shard)
		}

		status, err := n.Admin().Status(c.ctx)
		if err != nil || status.Health != admin.Healthy || status.Losses.Losses != 1 {
			t.Errorf("after the loss was accepted: %+v, %v", status, err)
		}

		n = c.restart(cfg)

		if err := call(n, "x"); err != nil {
			t.Errorf("the first call after the loss was accepted: %v", err)
		}

		n = c.restart(cfg)
		says(t, call(n, "x"), "may have been lost")
	})
}

// A checkpoint is restored once. After its shards have been served again, the file is ignored even if it is put
// back.
func TestAnOldCheckpointIsNotUsed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "one", DataDir: t.TempDir(), Shards: 4, Checkpoint: true, Kinds: []node.Kind{counterKind()}}
		path := filepath.Join(cfg.DataDir, "checkpoint")

		call := func(by, want int64) {
			t.Helper()

			wantAdd(t, c.Start(cfg), "counter/x", by, want)
		}

		call(1, 1)
		c.stopAll()

		old, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		call(2, 3)

		cfg.Checkpoint = false

		c.stopAll()
		call(1, 4)
		c.stopAll()

		if err := os.WriteFile(path, old, 0o600); err != nil {
			t.Fatal(err)
		}

		n := c.Start(cfg)

		_, err = node.Call[sum](c.ctx, n.Node, "counter/x", add{By: 1})
		says(t, err, "may have been lost")
	})
}

// A shard that the latest checkpoint lacks is restored from an earlier one, if that is still current.
func TestAnEarlierCheckpointIsRestored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "one", DataDir: t.TempDir(), Shards: 4, Checkpoint: true, Kinds: []node.Kind{counterKind()}}
		path := filepath.Join(cfg.DataDir, "checkpoint")

		n := c.Start(cfg)
		wantAdd(t, n, "counter/x", 1, 1)
		c.stopAll()

		if err := os.Rename(path, path+".1"); err != nil {
			t.Fatal(err)
		}

		oneEmptyShard := func(yield func(checkpoint.Shard, error) bool) { yield(checkpoint.Shard{}, nil) }
		if err := checkpoint.Write(path, checkpoint.Owner{Node: node.ClusterNodeID(n.Node), Inc: 1000}, oneEmptyShard); err != nil {
			t.Fatal(err)
		}

		wantAdd(t, c.Start(cfg), "counter/x", 2, 3)
	})
}

// Damage to a checkpoint costs only the damaged shard, whose processes do not start empty.
func TestADamagedCheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "torn", DataDir: t.TempDir(), Shards: 4, Checkpoint: true, Kinds: []node.Kind{counterKind()}}
		path := filepath.Join(cfg.DataDir, "checkpoint")
		n := c.Start(cfg)

		for i := range 20 {
			mustCall[sum](t, n, counterOf(i), add{By: int64(i)})
		}

		c.stopAll()

		victim := 0
		for addr, _ := segue.ParseAddress(counterOf(0)); segue.ShardOf(addr, 4) != 3; addr, _ = segue.ParseAddress(counterOf(victim)) {
			victim++
		}

		b, err := os.ReadFile(path)
		if name := binary.AppendUvarint(nil, uint64(len(counterOf(victim)))); err == nil {
			name = append(name, counterOf(victim)...)
			err = os.WriteFile(path, bytes.ReplaceAll(b, name, make([]byte, len(name))), 0o600)
		}

		if err != nil {
			t.Fatal(err)
		}

		n = c.Start(cfg)

		for i := range 20 {
			addr, err := segue.ParseAddress(counterOf(i))
			if err != nil {
				t.Fatal(err)
			}

			got, err := node.Ask[sum](c.ctx, n.Node, counterOf(i), "get", nil)

			switch last := segue.ShardOf(addr, 4) == 3; {
			case last:
				says(t, err, "may have been lost")
			case err != nil || got.N != int64(i):
				t.Errorf("%s = %v, %v after the damage, want %d", counterOf(i), got, err, i)
			}
		}

		if _, err := os.Stat(path + ".damaged"); err != nil {
			t.Errorf("the damaged file is not kept: %v", err)
		}
	})
}

// The cluster stops again as soon as it is ready, perhaps before the Raft log has returned the checkpointed
// shards. Their state still survives.
func TestStopRightAfterTheStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := node.Config{Name: "brief", DataDir: t.TempDir(), Shards: 4, Checkpoint: true, Kinds: []node.Kind{counterKind()}}

		n := c.Start(cfg)

		mustCall[sum](t, n, "counter/x", add{By: 7})

		for range 5 {
			n = c.restart(cfg)
		}

		wantSum(t, n, "counter/x", 7)
	})
}
