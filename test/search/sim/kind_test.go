//go:build scenarios || simulation

package sim_test

import (
	"math/rand/v2"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// The two releases of the service.
const (
	oldRelease = "1.0.0"
	newRelease = "1.0.1"
)

const kindName = "book"

// book is the state of a process in release 1.0.0: everything that was written, in
// order.
type book struct {
	Life    uint64 // chosen randomly at creation; a change means that the state was lost
	Entries []uint32
}

// bookV2 is the state in release 1.0.1.
type bookV2 struct {
	Life  uint64
	Lines []uint32 // Entries in 1.0.0
	Note  string
}

// write appends an entry, and optionally forwards it to the book's copy.
type write struct {
	ID   uint32
	Copy bool
}

// receipt is the reply to a write: the number of entries, including the new one.
type receipt struct {
	Life  uint64
	Len   int
	Token segue.Token // of the turn
}

// page is the reply to a read.
type page struct {
	Life    uint64
	Entries []uint32
	Token   segue.Token
}

// kindOf returns a release's definition of the kind, with the given number of mirrors.
func kindOf(release string, mirrors int) node.Kind {
	if release == oldRelease {
		return node.NewKind(schema.MustDefine[book](kindName, 1), node.Mirrors(mirrors),
			node.Init(func(string) book { return book{Life: rand.Uint64()} }), node.WhenLost(node.Empty),
			node.On("write", func(t *node.Turn, b *book, m write) (receipt, error) {
				b.Entries = append(b.Entries, m.ID)

				return receipt{b.Life, len(b.Entries), t.Token()}, tellCopy(t, m, b.Life, len(b.Entries))
			}),
			node.Query("read", func(t *node.Turn, b *book, _ struct{}) (page, error) {
				return page{b.Life, slices.Clone(b.Entries), t.Token()}, nil
			}),
		)
	}

	step := schema.Lens(1, "Entries are called lines, and there is a note.",
		schema.Rename("Entries", "Lines"), schema.Add("Note", "from "+oldRelease))

	return node.NewKind(schema.MustDefine[bookV2](kindName, 2, step), node.Mirrors(mirrors),
		node.Init(func(string) bookV2 { return bookV2{Life: rand.Uint64()} }), node.WhenLost(node.Empty),
		node.On("write", func(t *node.Turn, b *bookV2, m write) (receipt, error) {
			b.Lines = append(b.Lines, m.ID)

			return receipt{b.Life, len(b.Lines), t.Token()}, tellCopy(t, m, b.Life, len(b.Lines))
		}),
		node.Query("read", func(t *node.Turn, b *bookV2, _ struct{}) (page, error) {
			return page{b.Life, slices.Clone(b.Lines), t.Token()}, nil
		}),
	)
}
