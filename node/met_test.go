package node_test

import (
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/node"
)

// Nodes come and go with each release. The remaining nodes retain no data about those that left.
func TestLeftNodesAreForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := node.Config{Kinds: []node.Kind{counterKind()}}
		c := newNodes(t, kinds, kinds, kinds)
		stays := c.Node(0)

		c.Await("all know each other", func() bool { return node.Met(stays.Node) == 2 })

		c.MustStop(c.Node(2))

		c.Await("who has left is forgotten", func() bool { return node.Met(stays.Node) == 1 })
	})
}
