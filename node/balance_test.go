package node_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Nodes that join get their share of what the others of their release have, and so
// does one that was drained, under calls. Those of another release get nothing.
func TestBalance(t *testing.T) {
	t.Parallel()

	cfg := node.Config{Kinds: []node.Kind{counterKind()}, Shards: 64, BalanceAfter: 200 * time.Millisecond}
	c := newNodes(t, cfg)
	operator := adminOf(t, c.list[0])
	l := &load{t: t, nodes: c.list, acked: make([]atomic.Int64, 100)}

	calling, stopCalling := context.WithCancel(c.ctx)
	defer stopCalling()

	var wg sync.WaitGroup

	wg.Go(func() { l.run(calling, 3) })

	newer := cfg
	newer.Release = "1.0.1"

	for _, cfg := range []node.Config{newer, cfg, cfg} {
		waitReady(c.ctx, t, c.add(cfg))
	}

	shares := func(what string, want ...int) {
		t.Helper()
		poll(c.ctx, t, what, func() bool {
			for i, n := range want {
				has, err := operator.Owners(c.ctx, admin.OwnerFilter{Node: c.list[i].Name().String(), State: admin.ShardOwned})
				if err != nil || len(has) < n || n == 0 && len(has) > 0 {
					return false
				}
			}

			return true
		})
	}

	// If the last node joins while shards move, a difference of up to four shards remains.
	shares("all have their share", 19, 0, 19, 19)

	if _, err := operator.Drain(c.ctx, c.list[2].Name().String()); err != nil {
		t.Fatal(err)
	}

	shares("two have all", 32, 0, 0, 32)

	if _, err := operator.Undrain(c.ctx, c.list[2].Name().String()); err != nil {
		t.Fatal(err)
	}

	shares("all have their share again", 21, 0, 21, 21)
	stopCalling()
	wg.Wait()
	l.check(c.ctx)
	t.Logf("%d calls", l.calls.Load())
}
