package node_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A kind asks for a mirror: its shards get one, each at another node than its owner,
// and no other shard does. A node that is drained gives them to their mirrors, and
// they get others. Everybody keeps calling.
func TestMirrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 16}, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
		operator := c.Node(0).Admin()
		l := c.startLoad(c.Nodes(), 6)

		want := map[bool]int{}

		mirrored := func(without string) {
			t.Helper()

			c.Await("every shard with a counter has a mirror", func() bool {
				all, err := operator.Owners(c.ctx, admin.OwnerFilter{})
				clear(want)

				for _, o := range all {
					want[o.Mirror != ""]++

					if o.AssignedMirror != "" && (o.Mirror == "" || o.Mirror == o.Owner || o.Mirror == without || o.Owner == without) {
						return false
					}
				}

				return err == nil && want[true] > 0
			})
		}

		mirrored("")

		if want[false] == 0 {
			t.Error("shards without a counter have mirrors")
		}

		drained := c.Node(0).Name().String()
		c.drain(operator, drained)

		mirrored(drained)

		s, err := operator.Status(c.ctx)
		if err != nil || s.Shards.Mirrored != want[true] || s.Shards.Unmirrored != 0 {
			t.Errorf("the status is %+v, %v, want %d mirrors", s.Shards, err, want[true])
		}

		c.awaitPage(c.Node(1), "/metrics", http.StatusOK, "\nsegue_shards_unmirrored 0\n")

		l.check()
	})
}

// A process that is sent in chunks is mirrored under writes, and its mirror gets every write.
func TestLargeProcessHasAMirror(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "album/1"
			pages   = 512 // 2 MiB
		)

		kinds := []node.Kind{albumKind(node.Mirrors(1))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 4}, node.Config{Kinds: kinds})
		fillAlbum(t, c.Node(0), process, pages)

		before := contentsOf(t, c.Node(0), process)
		operator := c.Node(0).Admin()

		stop := c.scribble(1, process, pages)
		shard := segue.ShardOf(segue.Address{Kind: "album", Key: "1"}, 4)

		first := c.awaitOwner(shard, "the album has a mirror", hasMirror)
		c.drain(operator, first.Owner)
		c.awaitOwner(shard, "the album is at its mirror", func(o admin.Owner) bool { return o.Owner == first.Mirror && o.State == admin.ShardOwned })

		writes := stop()

		after := contentsOf(t, c.Node(1), process)
		if want := (contents{writes, pages, writes, before.Sum}); after != want {
			t.Errorf("at its mirror: %+v, want %+v", after, want)
		}
	})
}

// A state that cannot be encoded has no mirror. Its node says so at once, and the
// status does as long as it is so: its owner's death would lose it.
func TestProcessWithoutItsMirrorIsNamed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type note struct{ Seal brittle }

		kinds := []node.Kind{node.NewKind(schema.MustDefine[note]("note", 1), node.Mirrors(1),
			node.On("write", func(_ *node.Turn, n *note, _ add) (sum, error) {
				n.Seal = failingSoon("encode")

				return sum{}, nil
			}),
		)}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 1})
		operator := c.Node(0).Admin()

		mustCall[sum](t, c.Node(0), "note/long", add{})
		c.Advance(2 * time.Second)
		c.Start(node.Config{Kinds: kinds})

		c.Await("a node names the process", func() bool {
			return c.Node(0).Log.Has("level=WARN", "process=note/long") || c.Node(1).Log.Has("level=WARN", "process=note/long")
		})
		c.Await("the status counts it", func() bool {
			s, err := operator.Status(c.ctx)

			return err == nil && s.Unmirrored == 1 && s.Health == admin.Degraded
		})
	})
}
