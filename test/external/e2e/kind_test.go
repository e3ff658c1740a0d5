package e2e_test

import (
	"os"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// The two releases that the clusters of these tests run.
const (
	oldRelease = "1.0.0"
	newRelease = "1.0.1"
)

const kindName = "ledger"

// ledgerV1 is the state in release 1.0.0: every id that was written, in the
// order of the writes, so that a write that is missing or doubled shows.
type ledgerV1 struct {
	Written []uint64
	Size    int64
}

// ledgerV2 is the state in release 1.0.1.
type ledgerV2 struct {
	Written []uint64
	Count   int64 // Size in 1.0.0
	Note    string
}

// write adds an id.
type write struct {
	ID uint64 `json:"id"`
}

// exit is a write whose handler ends the program. The others have a timer do that, and
// another process.
type (
	exit      struct{}
	exitSoon  struct{}
	exitOther struct {
		To string `json:"to"`
	}
)

// poke is a write that leaves no trace in the ledger.
type poke struct{}

// content is what a ledger holds, in both releases.
type content struct {
	Written []uint64 `json:"written"`
	Count   int64    `json:"count"`
}

// kindOf returns the kind as a release has it, and how many mirrors it asks for.
func kindOf(release string, mirrors int) node.Kind {
	if release == oldRelease {
		return node.NewKind(schema.MustDefine[ledgerV1](kindName, 1), node.Mirrors(mirrors),
			node.On("write", func(_ *node.Turn, l *ledgerV1, m write) (content, error) {
				l.Written = append(l.Written, m.ID)
				l.Size++

				return content{Count: l.Size}, nil
			}),
			node.On("poke", func(_ *node.Turn, l *ledgerV1, _ poke) (content, error) { return content{Count: l.Size}, nil }),
			node.On("exit", func(*node.Turn, *ledgerV1, exit) (struct{}, error) { os.Exit(1); return struct{}{}, nil }),
			node.On("exit-soon", func(t *node.Turn, _ *ledgerV1, _ exitSoon) (struct{}, error) {
				return struct{}{}, t.After("exit", 0, exit{})
			}),
			node.On("exit-other", func(t *node.Turn, _ *ledgerV1, m exitOther) (struct{}, error) {
				return struct{}{}, t.Send(m.To, exit{})
			}),
			node.Query("content", func(_ *node.Turn, l *ledgerV1, _ struct{}) (content, error) {
				return content{l.Written, l.Size}, nil
			}),
		)
	}

	step := schema.Lens(1, "The size is called count, and there are notes.",
		schema.Rename("Size", "Count"), schema.Add("Note", "from "+oldRelease))

	return node.NewKind(schema.MustDefine[ledgerV2](kindName, 2, step), node.Mirrors(mirrors),
		node.On("write", func(_ *node.Turn, l *ledgerV2, m write) (content, error) {
			l.Written = append(l.Written, m.ID)
			l.Count++

			return content{Count: l.Count}, nil
		}),
		node.On("poke", func(_ *node.Turn, l *ledgerV2, _ poke) (content, error) { return content{Count: l.Count}, nil }),
		node.Query("content", func(_ *node.Turn, l *ledgerV2, _ struct{}) (content, error) {
			return content{l.Written, l.Count}, nil
		}),
	)
}
