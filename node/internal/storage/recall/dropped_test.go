package recall_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	plain struct {
		N       int
		Padding string
	}
	sectioned struct{ Entries section.Map[int, int] }
	increment struct{ Panic bool }
)

func mirroredKind[S any](count func(*S) int) node.Kind {
	return node.NewKind(schema.MustDefine[S]("counter", 1), node.Mirrors(1), node.On("increment", func(_ *node.Turn, s *S, m increment) (int, error) {
		n := count(s)
		if m.Panic {
			panic("after the change")
		}

		return n, nil
	}))
}

func padded(size int) func(*plain) int {
	return func(s *plain) int {
		s.N++
		s.Padding = strings.Repeat("p", size)

		return s.N
	}
}

func TestMirroredProcessSurvivesAPanicWithoutItsMirror(t *testing.T) {
	t.Parallel()

	for name, kind := range map[string]node.Kind{
		"small":   mirroredKind(padded(0)),
		"patched": mirroredKind(padded(64 << 10)),
		"sectioned": mirroredKind(func(s *sectioned) int {
			s.Entries.Set(s.Entries.Len(), 1)

			return s.Entries.Len()
		}),
	} {
		for _, dropped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", dropped before the panic: ", dropped), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { panicWithoutMirror(t, kind, dropped) })
			})
		}
	}
}

func panicWithoutMirror(t *testing.T, kind node.Kind, dropped bool) {
	t.Helper()

	c := testcluster.New(t, testcluster.Config{})
	cfg := node.Config{Kinds: []node.Kind{kind}, Shards: 1, Voters: 1}
	owner, mirror := c.Start(cfg), c.Start(cfg)
	acknowledged := 0

	write := func(n *testcluster.Node) {
		t.Helper()

		acknowledged++

		if got, err := node.Call[int](t.Context(), n.Node, "counter/1", increment{}); err != nil || got != acknowledged {
			t.Fatalf("increment = %d, %v; want %d", got, err, acknowledged)
		}
	}
	mirrored := func() bool {
		s, err := owner.Admin().Status(t.Context())

		return err == nil && s.Shards.Mirrored == 1
	}

	write(owner)
	c.Await("the shard has a mirror", mirrored)
	write(owner)
	write(owner)
	c.Partition(mirror)

	if dropped {
		write(owner)
	}

	if _, err := node.Call[int](t.Context(), owner.Node, "counter/1", increment{Panic: true}); !errors.Is(err, segue.ErrPoisoned) {
		t.Fatalf("a call that panics = %v, want %v", err, segue.ErrPoisoned)
	}

	c.Advance(10 * time.Second)
	write(owner)

	c.Heal()
	c.Await("the shard has a mirror again", mirrored)
	write(owner)
	c.MustStop(owner)
	write(mirror)
}
