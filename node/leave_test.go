package node_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// An operator has a node leave through another one, and one through itself, with the server
// beside it. They hand over what they have and end well. The last one is refused, and goes on.
func TestLeaveFromAfar(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		first, second := c.Node(0), c.Node(1)
		operator := second.Admin()
		l := c.startLoad(c.Nodes()[1:], 100)

		if m, err := operator.Leave(c.ctx, first.Name().String()); err != nil || !m.Draining {
			t.Fatalf("Leave(%s) = %+v, %v", first.Name(), m, err)
		}

		if err := c.WaitExit(first); err != nil {
			t.Errorf("the node that left ended with %v", err)
		}

		l.check()

		_, err := operator.Leave(c.ctx, second.Name().String())
		fails(t, err, segue.ErrRefused, "no other node can take the state of", "it would be lost")

		third := c.LaunchWith(node.Config{Kinds: kinds}, testcluster.NodeOptions{Server: &http.Server{Addr: ":80"}})
		c.WaitReady(third)

		if _, err := third.Admin().Leave(c.ctx, third.Name().String()); err != nil {
			t.Errorf("Leave of the node that is asked = %v", err)
		}

		if err := c.WaitExit(third); err != nil {
			t.Errorf("Serve() = %v, want nil", err)
		}
	})
}
