package node_test

import (
	"hash/crc32"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// An album is a state that may be larger than a record.
type album struct {
	Writes int64
	Pages  section.Map[uint64, page]
}

type page struct {
	Writes int64
	Text   []byte
}

type (
	fill struct {
		From, N uint64 // pages
		Size    int
	}
	jot      struct{ Page uint64 }
	contents struct {
		Writes int64 // as the album says
		Pages  int
		All    int64 // as its pages say
		Sum    uint32
	}
)

func albumKind(options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[album]("album", 1), append(options,
		node.On("fill", func(_ *node.Turn, a *album, m fill) (struct{}, error) {
			for i := range m.N {
				text := make([]byte, m.Size)
				for k := range text {
					text[k] = byte(uint64(k) * (m.From + i + 1))
				}

				a.Pages.Set(m.From+i, page{Text: text})
			}

			return struct{}{}, nil
		}),
		node.On("write", func(_ *node.Turn, a *album, m jot) (int64, error) {
			a.Writes++
			a.Pages.Update(m.Page, func(p *page) { p.Writes++ })

			return a.Writes, nil
		}),
		node.Query("contents", func(_ *node.Turn, a *album, _ struct{}) (contents, error) {
			c := contents{Writes: a.Writes, Pages: a.Pages.Len()}

			for k, p := range a.Pages.All() {
				c.All += p.Writes
				c.Sum += crc32.ChecksumIEEE(p.Text) * uint32(k+1)
			}

			return c, nil
		}),
	)...)
}

// fillAlbum gives a process the given number of 4 KiB pages.
func fillAlbum(tb testing.TB, n *testcluster.Node, process string, pages uint64) {
	tb.Helper()

	const step = 512
	for i := uint64(0); i < pages; i += step {
		mustCall[struct{}](tb, n, process, fill{From: i, N: min(step, pages-i), Size: 4096})
	}
}

func contentsOf(tb testing.TB, n *testcluster.Node, process string) contents { //nolint:unparam // it says what is read
	tb.Helper()

	c, err := node.Ask[contents](tb.Context(), n.Node, process, "contents", nil)
	if err != nil {
		tb.Fatalf("%s: %v", process, err)
	}

	return c
}

// scribble writes to the pages of an album through all nodes. The returned function stops that,
// and returns the number of writes.
func (c *nodes) scribble(callers int, process string, pages uint64) func() int64 {
	var writes atomic.Int64

	through := c.Nodes()
	stop := c.repeat(callers, thinkTime, func(i int) {
		if _, err := node.Call[int64](c.ctx, through[i%len(through)].Node, process, jot{Page: uint64(i) * 31 % pages}); err != nil {
			c.tb.Errorf("write %d of %s: %v", i, process, err)
		}

		writes.Add(1)
	})

	return func() int64 {
		stop()

		return writes.Load()
	}
}

// A process that is larger than a record moves while it is written to, is mirrored,
// and comes back, with every write.
func TestLargeProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "album/1"
			pages   = 4096 // 16 MiB
		)

		kinds := []node.Kind{albumKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 4}, node.Config{Kinds: kinds, Release: "1.0.1"})
		fillAlbum(t, c.Node(0), process, pages)
		fillAlbum(t, c.Node(0), "album/small", 2)

		before := contentsOf(t, c.Node(0), process)
		operator := c.Node(0).Admin()

		stop := c.scribble(3, process, pages)

		r := c.bake(operator, "1.0.1")

		if r.Ledger.Moved != 2 || len(r.Ledger.Held) != 0 || r.Ledger.Quarantined != 0 || r.Ledger.Bytes < pages*4096 {
			t.Errorf("the ledger is %+v, want 2 processes with %d bytes or more", r.Ledger, pages*4096)
		}

		time.Sleep(100 * time.Millisecond) // simulated; lets writes happen during the bake

		c.undo(operator)

		writes := stop()

		after := contentsOf(t, c.Node(1), process)
		if want := (contents{writes, pages, writes, before.Sum}); after != want {
			t.Errorf("after the way there and back: %+v, want %+v", after, want)
		}
	})
}

// A planned stop of everything keeps a large process.
func TestLargeProcessIsKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "album/1"
			pages   = 600
		)

		c := newNodes(t)

		cfg := node.Config{Name: "one", DataDir: t.TempDir(), Shards: 4, Checkpoint: true, Kinds: []node.Kind{albumKind()}}

		n := c.Start(cfg)
		fillAlbum(t, n, process, pages)

		before := contentsOf(t, n, process)

		for range 2 { // the restored state is checkpointed again
			n = c.restart(cfg)

			if after := contentsOf(t, n, process); after != before || after.Pages != pages {
				t.Errorf("after the stop: %+v, want %+v", after, before)
			}
		}
	})
}

// A large process has a standing mirror, which gets what each turn changes and goes on
// with it.
func TestLargeProcessIsMirrored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "album/1"
			pages   = 600
		)

		cfg := node.Config{Kinds: []node.Kind{albumKind(node.Mirrors(1))}, Shards: 1}
		c := newNodes(t, cfg, cfg)
		fillAlbum(t, c.Node(0), process, pages)

		before := contentsOf(t, c.Node(0), process)
		operator := c.Node(0).Admin()

		for round := range 2 {
			o := c.awaitOwner(0, "the shard has a mirror", hasMirror)

			for i := range uint64(50) {
				mustCall[int64](t, c.Node(0), process, jot{Page: i})
			}

			c.drain(operator, o.Owner)

			c.awaitOwner(0, "the mirror owns the shard", func(now admin.Owner) bool { return now.Owner == o.Mirror })

			before.Writes += 50
			before.All += 50

			if after := contentsOf(t, c.Node(0), process); after != before {
				t.Errorf("round %d: %+v, want %+v", round, after, before)
			}

			if _, err := operator.Undrain(c.ctx, o.Owner); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func hasMirror(o admin.Owner) bool { return o.Mirror != "" }
