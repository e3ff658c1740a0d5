//go:build scenarios

package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

type (
	cargo struct {
		Keys  map[string]int
		Flags []bool
		List  *cargoLink
		Blob  []byte
	}
	cargoLink struct {
		N    int
		Next *cargoLink
	}
	cargoShelf struct{ Entries section.Map[string, cargo] }
	cargoOrder struct{ Do string }
)

// apply changes the state and describes the result.
func (c *cargo) apply(m cargoOrder) string {
	for do := range strings.FieldsSeq(m.Do) {
		switch do {
		case "odd":
			c.Keys, c.Flags = map[string]int{strings.Repeat("k", 300): 1}, make([]bool, 100_000)
			for i := range 10_000 {
				c.List = &cargoLink{N: i, Next: c.List}
			}
		case "deep":
			for i := range 1000 {
				c.List = &cargoLink{N: i, Next: c.List}
			}
		case "large":
			c.Blob = bytes.Repeat([]byte("123456789"), 1<<20)
		case "clear":
			*c = cargo{}
		case "panic":
			panic(do)
		}
	}

	depth := 0
	for l := c.List; l != nil; l = l.Next {
		depth++
	}

	return fmt.Sprint(len(c.Keys), len(c.Flags), depth, len(c.Blob), crc32.ChecksumIEEE(c.Blob))
}

func cargoKind(options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[cargo]("cargo", 1, schema.WithLimits(schema.Limits{Elements: 10})), append(options,
		node.On("do", func(_ *node.Turn, c *cargo, m cargoOrder) (string, error) { return c.apply(m), nil }))...)
}

func cargoShelfKind(options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[cargoShelf]("cargo", 1), append(options,
		node.On("do", func(_ *node.Turn, s *cargoShelf, m cargoOrder) (string, error) {
			key := strings.Repeat("k", 300)
			c, _ := s.Entries.Get(key)
			text := c.apply(m)
			s.Entries.Set(key, c)

			return text, nil
		}))...)
}

// join starts a node, and leaves time for it to become a mirror.
func (c *nodes) join(kind node.Kind) *testcluster.Node {
	c.tb.Helper()

	n := c.Launch(node.Config{Shards: 1, Kinds: []node.Kind{kind}})
	c.Advance(5 * time.Second)

	return n
}

func (c *nodes) do(n *testcluster.Node, key, what string) string {
	c.tb.Helper()

	return mustCall[string](c.tb, n, "cargo/"+key, cargoOrder{what})
}

func TestOversizedStateSurvivesAStop(t *testing.T) {
	for name, kind := range map[string]node.Kind{"whole": cargoKind(), "section": cargoShelfKind(), "mirrored section": cargoShelfKind(node.Mirrors(1))} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFaultyNodes(t)

				a := c.join(kind)
				c.do(a, "x", "")
				b := c.join(kind)

				var sent atomic.Int64

				reset := sync.OnceFunc(func() { go c.Network().Reset(func(memnet.Way) bool { return true }) })

				c.Network().Tap(func(_ memnet.Way, n int) {
					if sent.Add(int64(n)) > 4<<20 { // in the middle of the record
						reset()
					}
				})

				want := c.do(a, "x", "odd large")
				c.MustStop(a)

				if got := c.do(b, "x", ""); got != want {
					t.Errorf("state after the stop = %s, want %s", got, want)
				}
			})
		})
	}
}

func TestOversizedStateSurvivesAPanic(t *testing.T) {
	for name, option := range map[string]node.KindOption{"alone": node.Mirrors(0), "mirror": node.Mirrors(1)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFaultyNodes(t)

				a := c.join(cargoKind(option))
				c.do(a, "x", "")
				c.join(cargoKind(option))
				want := c.do(a, "x", "odd large")

				if _, err := node.Call[string](t.Context(), a.Node, "cargo/x", cargoOrder{"clear panic"}); !errors.Is(err, segue.ErrPoisoned) {
					t.Errorf("a call that panics = %v, want %v", err, segue.ErrPoisoned)
				}

				if got := c.do(a, "x", ""); got != want {
					t.Errorf("state after the panic = %s, want %s", got, want)
				}
			})
		})
	}
}

func TestOversizedStateIsParkedAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFaultyNodes(t)

		a := c.join(cargoShelfKind())
		want := c.do(a, "x", "odd large")
		b := c.join(node.NewKind(schema.MustDefine[cargoOrder]("other", 1)))
		c.MustStop(a)
		reader := c.join(cargoShelfKind())

		c.MustStop(b)

		if got := c.do(reader, "x", ""); got != want {
			t.Errorf("state after parking = %s, want %s", got, want)
		}
	})
}

func TestOversizedStateIsRehearsedAndCaptured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFaultyNodes(t)

		a := c.join(cargoKind())
		c.do(a, "large", "large")
		c.do(a, "odd", "deep")
		b := c.join(cargoKind())

		r, err := node.PreflightOf(a.Node).ServeRehearse(t.Context(), &preflight.RehearseRequest{To: node.ClusterNodeID(b.Node), Time: int64(preflight.MaxSlice)})
		if err != nil || len(r.Kinds) != 1 || r.Kinds[0].Passed != 2 {
			t.Errorf("rehearseShard() = %+v, %v, want 2 passed", r, err)
		}

		for key, size := range map[string]int{"large": 9 << 20, "odd": 10_000} {
			got, err := node.BackendOf(b.Node).Capture(t.Context(), segue.Address{Kind: "cargo", Key: key})
			if err != nil || len(got.State) < size || len(got.Kept) > 0 {
				t.Errorf("Capture(%s) = %d bytes, unredacted %q, %v, want at least %d", key, len(got.State), got.Kept, err, size)
			}
		}
	})
}
