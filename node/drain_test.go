package node_test

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// Two of three nodes are drained at once, under calls through all of them: the third gets all shards and no call
// fails. The last node cannot be drained. An undrained node takes shards again.
func TestDrainOfSeveral(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		operator := c.Node(0).Admin()
		l := c.startLoad(c.Nodes(), 100)

		drain := func(stays int, others ...int) {
			t.Helper()

			for _, i := range others {
				c.drain(operator, c.Node(i).Name().String())
			}

			name := c.Node(stays).Name().String()
			c.Await("everything is at "+name, func() bool {
				all, err := operator.Owners(c.ctx, admin.OwnerFilter{})
				there, err2 := operator.Owners(c.ctx, admin.OwnerFilter{Node: name, State: admin.ShardOwned})

				return err == nil && err2 == nil && len(there) == len(all)
			})
		}

		drain(2, 0, 1)

		_, err := operator.Drain(c.ctx, c.Node(2).Name().String())
		fails(t, err, segue.ErrRefused, "no other node can take the shards")

		_, err = operator.Drain(c.ctx, "test_1.0.0@nobody")
		if !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("Drain of a node that is not there = %v, want %v", err, segue.ErrNotFound)
		}

		if _, err := operator.Undrain(c.ctx, c.Node(0).Name().String()); err != nil {
			t.Errorf("Undrain = %v", err)
		}

		drain(0, 2)
		l.check()
	})
}

// A node that stops gives everything away, whatever an operator says: what came back
// to it would be lost with it.
func TestStoppingNodeStaysDrained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun, free := make(chan struct{}), make(chan struct{})
		kinds := []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1),
			node.On("wait", func(*node.Turn, *counter, lasting) (sum, error) {
				close(begun)
				<-free

				return sum{}, nil
			}),
		)}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		operator, first := c.Node(1).Admin(), c.Node(0)

		var wg sync.WaitGroup

		wg.Go(func() {
			if _, err := node.Call[sum](c.ctx, first.Node, "counter/a", lasting{}); err != nil {
				t.Errorf("the call that the node waited for: %v", err)
			}
		})

		<-begun // a turn that cannot be moved
		first.Terminate()
		c.Await("the node leaves", func() bool {
			members, err := operator.Members(c.ctx)

			return err == nil && slices.ContainsFunc(members, func(m admin.Member) bool { return m.Status == admin.StatusLeaving })
		})

		_, err := operator.Undrain(c.ctx, first.Name().String())
		fails(t, err, segue.ErrRefused, "is stopping and cannot take shards")
		close(free)
		wg.Wait()

		if err := c.WaitExit(first); err != nil {
			t.Errorf("the node ended with %v", err)
		}
	})
}

// lasting is a message whose turn lasts as long as the test wants.
type lasting struct{}
