package node_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	scroll struct{ Lines []string }
	// An inscription adds lines, or sends that request to another scroll.
	inscription struct {
		Lines, Bytes, ReplyBytes int
		To                       string
	}
	erasure    struct{ Lines int }
	recital    struct{ Bytes int }
	recitation struct {
		Lines int
		Text  string
	}
)

func scrollConfig(options ...node.KindOption) node.Config {
	return node.Config{Shards: 1, Kinds: []node.Kind{node.NewKind(schema.MustDefine[scroll]("scroll", 1), append(options,
		node.On("inscribe", func(t *node.Turn, s *scroll, m inscription) (recitation, error) {
			if m.To != "" {
				return recitation{}, t.Send(m.To, inscription{Lines: m.Lines, Bytes: m.Bytes})
			}

			for range m.Lines {
				s.Lines = append(s.Lines, strings.Repeat("x", m.Bytes))
			}

			return recitation{len(s.Lines), strings.Repeat("x", m.ReplyBytes)}, nil
		}),
		node.On("erase", func(_ *node.Turn, s *scroll, m erasure) (recitation, error) {
			s.Lines = s.Lines[m.Lines:]

			return recitation{Lines: len(s.Lines)}, nil
		}),
		node.Query("recite", func(_ *node.Turn, s *scroll, m recital) (recitation, error) {
			return recitation{len(s.Lines), strings.Repeat("x", m.Bytes)}, nil
		}))...)}}
}

func (c *nodes) inscribe(n *testcluster.Node, key string, m inscription) {
	c.tb.Helper()

	if _, err := node.Call[recitation](c.ctx, n.Node, "scroll/"+key, m); err != nil {
		c.tb.Fatal(err)
	}
}

func (c *nodes) erase(n *testcluster.Node, key string, lines int) {
	c.tb.Helper()

	if _, err := node.Call[recitation](c.ctx, n.Node, "scroll/"+key, erasure{lines}); err != nil {
		c.tb.Fatal(err)
	}
}

func (c *nodes) linesOf(n *testcluster.Node, key string) int {
	c.tb.Helper()

	r, err := node.Call[recitation](c.ctx, n.Node, "scroll/"+key, recital{})
	if err != nil {
		c.tb.Fatal(err)
	}

	return r.Lines
}

func TestOversizedProcessWaitsForAHigherLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var raised atomic.Uint64

		cfg := scrollConfig()
		cfg.Memory = func() (used, limit uint64) { return 0, 20<<20 + raised.Load() }
		c := newNodes(t, cfg)
		n := c.Node(0)

		for range 10 {
			c.inscribe(n, "sender", inscription{Lines: 1, Bytes: 512 << 10, To: "scroll/long"})
		}

		c.awaitHealth(admin.Degraded, "scroll/long: its state of 2 MiB", "raise the memory limit")

		_, err := node.Call[recitation](c.ctx, n.Node, "scroll/long", inscription{Lines: 1, Bytes: 1})
		fails(t, err, segue.ErrMemoryLimit, "scroll/long", "too large")

		if got := c.linesOf(n, "long"); got != 4 {
			t.Errorf("the scroll has %d lines, want 4", got)
		}

		raised.Store(100 << 20)
		c.Await("the messages are delivered", func() bool { return c.linesOf(n, "long") == 10 })
		c.awaitHealth(admin.Healthy)
	})
}

func TestOversizedProcessIsWritableUnlessItGrows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var limit atomic.Uint64

		cfg := scrollConfig()
		cfg.Memory = func() (_, _ uint64) { return 4 << 20, limit.Load() }
		c := newNodes(t, cfg)
		n, line := c.Node(0), inscription{Lines: 1, Bytes: 32 << 10}

		c.inscribe(n, "a", inscription{Lines: 40, Bytes: line.Bytes})
		limit.Store(10 << 20)
		c.Advance(time.Second)

		for range 10 {
			c.inscribe(n, "a", line)
			c.erase(n, "a", 1)
		}

		var err error

		for i := 0; i < 6 && err == nil; i++ {
			_, err = node.Call[recitation](c.ctx, n.Node, "scroll/a", line)
			c.erase(n, "a", 0)
		}

		fails(t, err, segue.ErrMemoryLimit, "scroll/a", "too large")
		c.awaitHealth(admin.Degraded, "scroll/a", "too large")

		first := n
		n = c.Start(cfg)
		c.MustStop(first)

		_, err = node.Call[recitation](c.ctx, n.Node, "scroll/a", line)
		fails(t, err, segue.ErrMemoryLimit, "scroll/a", "too large")

		c.erase(n, "a", 5)
		c.inscribe(n, "a", line)
		c.awaitHealth(admin.Healthy)
	})
}

// A handler that was refused for adding can still trim: at once for another form of its message, and later by itself.
func TestOneHandlerAddsAndTrims(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type edit struct{ Add, Keep int }

		var expired atomic.Bool

		cfg := scrollConfig(node.On("edit", func(_ *node.Turn, s *scroll, m edit) (struct{}, error) {
			if m.Keep > 0 || expired.Load() {
				s.Lines = slices.Clone(s.Lines[:m.Keep])
			}

			s.Lines = append(s.Lines, strings.Repeat("x", m.Add))

			return struct{}{}, nil
		}))
		cfg.Memory = func() (used, limit uint64) { return 0, 20 << 20 }
		c := newNodes(t, cfg)
		c.ctx = t.Context() // without a deadline
		n, add := c.Node(0), edit{Add: 10 << 10}

		fill := func() {
			var err error
			for i := 0; i < 300 && err == nil; i++ {
				_, err = node.Call[struct{}](c.ctx, n.Node, "scroll/a", add)
			}

			fails(t, err, segue.ErrMemoryLimit, "too large")
		}

		fill()
		mustCall[struct{}](t, n, "scroll/a", edit{Keep: 10})
		fill()

		before := c.linesOf(n, "a")

		for range 20 {
			c.Advance(time.Minute)
			fill()
		}

		if grown := c.linesOf(n, "a") - before; grown == 0 || grown > before/32 {
			t.Errorf("further tries have added %d lines to %d, want a few", grown, before)
		}

		mustCall[struct{}](t, n, "scroll/a", edit{Keep: 10})
		fill()
		expired.Store(true)
		c.Advance(time.Minute)
		mustCall[struct{}](t, n, "scroll/a", add)
		c.awaitHealth(admin.Healthy)
	})
}

func TestOneLargeValueDoesNotMakeAProcessOversized(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := scrollConfig()
		limitedTo100MiB(&cfg)
		c := newNodes(t, cfg)

		for _, m := range []inscription{{Lines: 1, Bytes: 1 << 20}, {Lines: 10_000}, {}, {}} {
			c.inscribe(c.Node(0), "a", m)
		}
	})
}

func TestLargeProcessNeedsRoomForItsCopies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := scrollConfig()
		mib := limitedTo100MiB(&cfg)
		c := newNodes(t, cfg)
		n := c.Node(0)

		c.inscribe(n, "a", inscription{Lines: 6, Bytes: 1 << 20})
		c.inscribe(n, "a", inscription{})
		mib.Store(70) // as if the copies of that write were not collected yet
		c.inscribe(n, "a", inscription{})
		mib.Store(84)

		_, err := node.Call[recitation](c.ctx, n.Node, "scroll/a", inscription{Lines: 1})
		fails(t, err, segue.ErrMemoryLimit, "scroll/a", "no room to write")
		c.awaitHealth(admin.Degraded, "scroll/a", "no room to write")

		c.inscribe(n, "sender", inscription{Lines: 1, To: "scroll/a"})
		c.Await("a backlog is worked off", func() bool { return c.linesOf(n, "a") == 7 })

		if _, err := n.Admin().Capture(c.ctx, segue.Address{Kind: "scroll", Key: "a"}); !errors.Is(err, segue.ErrMemoryLimit) {
			t.Errorf("capture = %v, want %v", err, segue.ErrMemoryLimit)
		}

		time.AfterFunc(time.Second, func() { mib.Store(50) })

		if _, err := n.Admin().Backup(c.ctx, io.Discard, nil); err != nil || mib.Load() != 50 {
			t.Errorf("backup = %v at %d MiB, want it to wait for room", err, mib.Load())
		}

		c.inscribe(n, "a", inscription{})
	})
}

func TestMirrorAtItsLimitIsGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mirror := scrollConfig(node.Mirrors(1))
		mib := limitedTo100MiB(&mirror)
		c := newNodes(t, scrollConfig(node.Mirrors(1)), mirror)

		c.inscribe(c.Node(0), "a", inscription{Lines: 1})
		c.awaitOwner(0, "it has a mirror", func(o admin.Owner) bool { return o.Mirror != "" })
		mib.Store(100)
		c.Advance(time.Second)
		c.inscribe(c.Node(0), "a", inscription{Lines: 1})
		c.awaitOwner(0, "it has no mirror", func(o admin.Owner) bool { return o.Mirror == "" })
		mib.Store(0)
		c.awaitOwner(0, "it has a mirror again", func(o admin.Owner) bool { return o.Mirror != "" })
	})
}
