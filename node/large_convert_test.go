package node_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A library is a large state of which the next release calls a container by another
// name, knows more of each entry, and has another container.
type (
	oldLibrary struct {
		Town  string
		Books section.Map[string, oldBook]
	}
	oldBook struct {
		Lent int64
		Text string
	}
	library struct {
		Town    string
		Country string
		Volumes section.Map[string, volume]
		Members section.Map[string, string]
	}
	volume struct {
		Lent   int64
		Text   string
		Author string
	}
	stock struct{ N int }
	lend  struct{ Book string }
	burn  struct{ Book string }
	sign  struct{ Book, Author, Member string }
	quit  struct{ Member string }
	held  struct {
		Books, Lent, Signed, Members int64
		Town, Country                string
	}
)

func title(i int) string { return fmt.Sprintf("book-%04d", i) }

func oldLibraryKind() node.Kind {
	return node.NewKind(schema.MustDefine[oldLibrary]("library", 1),
		node.On("stock", func(_ *node.Turn, l *oldLibrary, m stock) (struct{}, error) {
			l.Town = "Bath"
			for i := range m.N {
				l.Books.Set(title(i), oldBook{Text: strings.Repeat("x", 2000)})
			}

			return struct{}{}, nil
		}),
		node.On("lend", func(_ *node.Turn, l *oldLibrary, m lend) (struct{}, error) {
			l.Books.Update(m.Book, func(b *oldBook) { b.Lent++ })

			return struct{}{}, nil
		}),
		node.On("burn", func(_ *node.Turn, l *oldLibrary, m burn) (struct{}, error) {
			l.Books.Delete(m.Book)

			return struct{}{}, nil
		}),
	)
}

func libraryKind() node.Kind {
	step := schema.Lens(1, "Books are volumes with an author; there are members.",
		schema.Add("Country", "UK"),
		schema.Rename("Books", "Volumes"),
		schema.EachValue("Volumes", schema.Add("Author", "unknown")),
		schema.Add("Members", map[string]string(nil)),
	)

	return node.NewKind(schema.MustDefine[library]("library", 2, step),
		node.On("lend", func(_ *node.Turn, l *library, m lend) (struct{}, error) {
			l.Volumes.Update(m.Book, func(b *volume) { b.Lent++ })

			return struct{}{}, nil
		}),
		node.On("sign", func(_ *node.Turn, l *library, m sign) (struct{}, error) {
			l.Volumes.Update(m.Book, func(b *volume) { b.Author = m.Author })
			l.Members.Set(m.Member, m.Author)
			l.Country = "Wales"

			return struct{}{}, nil
		}),
		node.On("quit", func(_ *node.Turn, l *library, m quit) (struct{}, error) {
			l.Members.Delete(m.Member)

			return struct{}{}, nil
		}),
		node.Query("held", func(_ *node.Turn, l *library, _ struct{}) (held, error) {
			h := held{Town: l.Town, Country: l.Country, Members: int64(l.Members.Len())}

			for _, b := range l.Volumes.All() {
				h.Books++
				h.Lent += b.Lent

				if b.Author != "unknown" {
					h.Signed++
				}
			}

			return h, nil
		}),
	)
}

// Entries are converted one by one, both ways, and each keeps what the older release
// cannot hold of it.
func TestLargeProcessConverts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "library/1"
			books   = 1000 // 2 MB
		)

		c := newNodes(t, node.Config{Kinds: []node.Kind{oldLibraryKind()}, Shards: 1},
			node.Config{Kinds: []node.Kind{libraryKind()}, Release: "2.0.0"})
		older, newer := c.Node(0), c.Node(1)

		call := func(n *testcluster.Node, message any) {
			t.Helper()

			mustCall[struct{}](t, n, process, message)
		}
		check := func(when string, want held) {
			t.Helper()

			if got, err := node.Ask[held](c.ctx, newer.Node, process, "held", nil); err != nil || got != want {
				t.Errorf("%s: %+v, %v, want %+v", when, got, err, want)
			}
		}
		move := func(to string) {
			t.Helper()

			if r := c.rollOut(older, to); r.Ledger.Moved != 1 || r.Ledger.Quarantined != 0 {
				t.Fatalf("to %s: %+v", to, r.Ledger)
			}
		}

		call(older, stock{N: books})
		call(older, lend{title(1)})
		move("2.0.0")
		check("after the way up", held{Books: books, Lent: 1, Town: "Bath", Country: "UK"})

		for i := range 10 {
			call(newer, sign{Book: title(i), Author: "Ann", Member: title(i)})
		}

		call(newer, lend{title(2)})
		call(newer, quit{title(9)})
		move("1.0.0")
		call(older, lend{title(3)})
		call(older, burn{title(4)})
		call(older, burn{title(5)})
		call(older, stock{N: 0})
		move("2.0.0")
		check("after the way down and up again", held{
			Books: books - 2, Lent: 3, Signed: 8, Members: 9, Town: "Bath", Country: "Wales",
		})
	})
}

func TestStepEndsItsGoroutineInAChunk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type signedLibrary struct {
			Town  string
			Books section.Map[string, volume]
		}

		exit := func(*schema.Doc) (string, error) {
			runtime.Goexit()

			return "", nil
		}
		step := schema.Lens(1, "Books have an author.", schema.EachValue("Books", schema.AddFrom("Author", exit)))
		next := node.NewKind(schema.MustDefine[signedLibrary]("library", 2, step),
			node.On("lend", func(*node.Turn, *signedLibrary, lend) (struct{}, error) { return struct{}{}, nil }))

		c := newNodes(t, node.Config{Kinds: []node.Kind{oldLibraryKind()}, Shards: 1},
			node.Config{Kinds: []node.Kind{next}, Release: "2.0.0"})

		mustCall[struct{}](t, c.Node(0), "library/1", stock{N: 1000})
		heldBack(t, c.rollOut(c.Node(0), "2.0.0"), map[string][]string{"library/1": {"runtime.Goexit"}})
		mustCall[struct{}](t, c.Node(0), "library/1", lend{title(1)})
	})
}
