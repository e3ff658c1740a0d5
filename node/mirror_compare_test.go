package node_test

import (
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A mirror that has dropped a process gets it back within one period. Until then, calls cause no mismatch.
func TestMirrorThatDiffersIsReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const process = "album/1"

		kinds := []node.Kind{albumKind(node.Mirrors(1)), counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1))}
		cfg := node.Config{Kinds: kinds, Shards: 1, Voters: 3}
		c := newNodes(t, cfg, cfg, cfg)
		fillAlbum(t, c.Node(0), process, 2)

		before := contentsOf(t, c.Node(0), process)
		first := c.awaitOwner(0, "the shard has a mirror", hasMirror)

		named := map[string]int{}
		for i, n := range c.Nodes() {
			named[n.Name().String()] = i
		}

		owner, mirror := c.Node(named[first.Owner]), c.Node(named[first.Mirror])

		c.Advance(29 * time.Second)

		l := c.startLoad(c.Nodes(), 2)
		c.Advance(2 * time.Second)
		l.check()
		c.awaitPage(owner, "/metrics", http.StatusOK, "\nsegue_copy_mismatches_total 0\n")

		node.ForgeUpdate(mirror.Node, handoff.Frame{Kind: handoff.FrameDeath, Process: segue.Address{Kind: "album", Key: "1"}, Ver: math.MaxUint64})
		c.Advance(35 * time.Second)
		c.awaitPage(owner, "/metrics", http.StatusOK, "\nsegue_copy_mismatches_total 1\n")
		c.awaitOwner(0, "the shard has a mirror again", hasMirror)

		c.Kill(owner)
		c.Await("the mirror has taken over", func() bool {
			rows, err := mirror.Admin().Owners(c.ctx, admin.OwnerFilter{})

			return err == nil && rows[0].Owner != first.Owner
		})

		if after := contentsOf(t, mirror, process); after != before {
			t.Errorf("after the failover the album is %+v, want %+v", after, before)
		}

		c.Kill(c.Nodes()...) // a clean stop would have to pass on the dead owner's vote
	})
}
