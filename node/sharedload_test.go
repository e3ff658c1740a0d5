package node_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestCallersShareALoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var (
			lookups atomic.Int32
			exists  atomic.Bool
			callers sync.WaitGroup
		)

		state := schema.MustDefine[counter]("link", 1)
		read := func(*node.Turn, *counter, struct{}) (struct{}, error) { return struct{}{}, nil }
		kinds := []node.Kind{node.NewKind(state, node.Query("get", read),
			node.Declare[struct{}, struct{}](state, "touch", node.MustExist()).On(read),
			node.Loader(func(context.Context, string) (counter, error) {
				found := exists.Load()

				lookups.Add(1)
				time.Sleep(time.Second) // simulated: a slow database

				if !found {
					return counter{}, segue.ErrNotFound
				}

				return counter{}, nil
			}))}

		c := newNodes(t, node.Config{Kinds: kinds, Shards: 1}, node.Config{Release: "1.0.1", Kinds: kinds})
		ask := func(via int, name string) error {
			_, err := node.Ask[struct{}](c.ctx, c.Node(via).Node, "link/a", name, struct{}{})

			return err
		}

		for i := range 100 {
			callers.Go(func() { fails(t, ask(i%2, []string{"get", "touch"}[i/2%2]), segue.ErrNotFound) })
			time.Sleep(time.Millisecond) // simulated: all callers arrive during the first lookup
		}

		callers.Wait()

		if got := lookups.Load(); got > 2 {
			t.Errorf("100 callers caused %d lookups, want at most 2", got)
		}

		// The key appears during a lookup. Later callers must find it.
		callers.Go(func() { fails(t, ask(0, "get"), segue.ErrNotFound) })
		time.Sleep(time.Second / 2) // simulated: half of the lookup
		exists.Store(true)
		callers.Go(func() { succeeds(t, ask(1, "get")) })
		succeeds(t, ask(0, "touch"))
		callers.Wait()
	})
}
