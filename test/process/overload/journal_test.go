//go:build e2e && linux

package overload_test

import (
	"crypto/rand"
	"strings"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

type (
	// A journal is a state that only grows.
	journal struct {
		List  []string
		Index section.Map[int, string]
	}
	// An extension adds entries of 1 KiB.
	extension struct {
		Entries int
		Indexed bool
		Repeat  bool // a timer repeats it for ever
	}
	// An excerpt asks for a text. Watchers share an answer only if they give the same reader.
	excerpt struct{ KiB, Reader int }
	text    struct{ Text string }
)

func (j *journal) count() count { return count{len(j.List) + j.Index.Len()} }

func extend(t *node.Turn, j *journal, m extension) (count, error) {
	for range m.Entries {
		if entry := strings.Repeat(rand.Text()[:16], 64); m.Indexed {
			j.Index.Set(j.Index.Len(), entry)
		} else {
			j.List = append(j.List, entry)
		}
	}

	if m.Repeat {
		return j.count(), t.After("extend", 20*time.Millisecond, m)
	}

	return j.count(), nil
}

func journalKind(mirrors node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[journal]("journal", 1), mirrors, node.On("extend", extend),
		node.Query("quote", func(_ *node.Turn, _ *journal, m excerpt) (text, error) {
			return text{strings.Repeat("x", m.KiB<<10)}, nil
		}),
		node.Query("count", func(_ *node.Turn, j *journal, _ struct{}) (count, error) { return j.count(), nil }))
}
