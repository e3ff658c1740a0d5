package node_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// putState requires a condition of a process, and replaces its state.
func putState(tb testing.TB, n *testcluster.Node, process string, condition admin.Condition, state string) {
	tb.Helper()

	addr, err := segue.ParseAddress(process)
	if err != nil {
		tb.Fatal(err)
	}

	d, err := n.Admin().GetProcess(tb.Context(), addr)
	if err != nil || d.Condition != condition {
		tb.Fatalf("GetProcess(%s) = %+v, %v, want it %s", process, d, err, condition)
	}

	request := admin.PutRequest{Process: process, State: []byte(state), ETag: d.ETag, SchemaVersion: d.SchemaVersion}
	if res, err := n.Admin().PutProcess(tb.Context(), request); err != nil || res.Before != condition {
		tb.Fatalf("PutProcess(%s) = %+v, %v", process, res, err)
	}
}

func TestPutSurvivesACrash(t *testing.T) {
	t.Parallel()

	for name, passive := range map[string]int{"resident": 0, "passive": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newFaultyNodes(t)
				cfg := node.Config{
					Name: "only", Kinds: []node.Kind{counterKind()}, Shards: 2, DataDir: t.TempDir(),
					Durability: node.DurabilitySync, PassivateAfter: 2 * time.Second,
				}
				n := c.Start(cfg)

				wantAdd(t, n, "counter/a", 1, 1)
				c.Advance(time.Duration(passive) * 10 * time.Second)
				wantMetrics(t, n, fmt.Sprint("segue_passive_processes ", passive))
				putState(t, n, "counter/a", admin.ConditionLive, `{"N": 40}`)
				c.Kill(n)
				wantAdd(t, c.Start(cfg), "counter/a", 2, 42)
			})
		})
	}
}

func TestPutReachesMirrorsAndWatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newFaultyNodes(t)
		cfg := node.Config{Kinds: []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1))}, Shards: 3, Expect: 3, Join: []string{c.Addr("node1")}}
		c.WaitReady(c.Launch(cfg), c.Launch(cfg), c.Launch(cfg))
		wantAdd(t, c.Node(0), "counter/a", 1, 1)

		var owner, other *testcluster.Node

		c.Await("the process has a mirror", func() bool {
			d, err := c.Node(0).Admin().GetProcess(c.ctx, segue.Address{Kind: "counter", Key: "a"})

			for _, n := range c.Nodes() {
				if n.Name().String() == d.Owner {
					owner = n
				} else {
					other = n
				}
			}

			return err == nil && d.Mirror != ""
		})

		var (
			group sync.WaitGroup
			v     viewer
		)

		watching, stop := context.WithCancel(c.ctx)
		defer group.Wait()
		defer stop()

		group.Go(func() { v.watch(watching, t, other.Node, "counter/a") })
		c.Await("the watch has begun", func() bool { return v.newest.Load() == 1 })
		putState(t, other, "counter/a", admin.ConditionLive, `{"N": 20}`)
		c.AwaitWithin(hintWithin, "the watch shows the put", func() bool { return v.newest.Load() == 20 })

		stop() // it would report the outage
		group.Wait()

		putState(t, other, "counter/a", admin.ConditionLive, `{"N": 40}`)
		c.Kill(owner)
		wantAdd(t, other, "counter/a", 2, 42)
	})
}

func TestPutRevivesAParkedProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const state = `{"Cents":3,"Coins":{"a":"b"},"Currency":"EUR","Lining":"wool"}`

		good, bad := unreadConfigs()
		bad.Kinds = []node.Kind{pickyKind()}
		c := newNodes(t, good)

		mustCall[struct{}](t, c.Node(0), "purse/a", stuff{Owner: "Ann", Coins: 3})

		n := c.replace(bad)
		c.awaitParked(n, 1)
		putState(t, n, "purse/a", admin.ConditionParked, state)
		c.awaitParked(n, 0)

		d, err := c.replace(bad).Admin().GetProcess(c.ctx, segue.Address{Kind: "purse", Key: "a"})
		if err != nil || d.Condition != admin.ConditionLive || string(d.State) != state {
			t.Errorf("after a move, GetProcess() = %+v, %v", d, err)
		}
	})
}
