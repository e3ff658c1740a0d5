package node_test

import (
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A large process is copied to a standby in chunks while its mirror receives each turn's changes. Serving it from
// the standby's copy afterwards shows every write.
func TestLargeProcessChangesItsMirror(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "album/1"
			pages   = 1024
		)

		kinds := []node.Kind{albumKind(node.Mirrors(1))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 1}, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		fillAlbum(t, c.Node(0), process, pages)

		before, operator := contentsOf(t, c.Node(0), process), c.Node(0).Admin()

		first := c.awaitOwner(0, "the album has a mirror", hasMirror)
		stop := c.scribble(1, process, pages)

		c.drain(operator, first.Mirror)
		c.awaitOwner(0, "the mirror is replaced", func(o admin.Owner) bool { return o.Mirror != "" && o.Mirror != first.Mirror })
		c.drain(operator, first.Owner)
		c.awaitOwner(0, "the last node has the only copy", func(o admin.Owner) bool { return o.Owner != first.Owner && o.Mirror == "" })

		writes := stop()

		if got, want := contentsOf(t, c.Node(0), process), (contents{writes, pages, writes, before.Sum}); got != want {
			t.Errorf("contents = %+v, want %+v", got, want)
		}
	})
}
