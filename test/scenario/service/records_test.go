//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// onEverySite runs f with each store, and without durability.
func onEverySite(t *testing.T, f func(t *testing.T, s *site)) {
	t.Helper()
	onBothStores(t, f)
	t.Run("volatile", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, false)
			s.volatile = true
			f(t, s)
		})
	})
}

func (s *site) awaitMirrorOf(address string) {
	s.t.Helper()

	addr, _ := segue.ParseAddress(address)

	s.Eventually(func() error {
		owners, err := s.Admin().Owners(s.t.Context(), admin.OwnerFilter{})
		if err == nil && owners[segue.ShardOf(addr, 8)].Mirror == "" {
			err = fmt.Errorf("%s has no mirror", address)
		}

		return err
	})
}

func TestMirrorThatCannotConvertKeepsEveryEntry(t *testing.T) {
	const limit = 3

	same := func(n int64) (int64, error) { return n, nil }
	picky := func(n int64) (int64, error) {
		if n > limit {
			return 0, errors.New("too large")
		}

		return n, nil
	}

	for name, tc := range map[string]struct {
		step  schema.Op
		boxes int64
	}{
		"root":        {schema.Convert("Turns", picky, same), 10},
		"entry":       {schema.EachValue("Boxes", schema.Convert("Count", picky, same)), 10},
		"large root":  {schema.Convert("Turns", picky, same), 300},
		"large entry": {schema.EachValue("Boxes", schema.Convert("Count", picky, same)), 300},
	} {
		t.Run(name, func(t *testing.T) {
			onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				next := node.NewKind(schema.MustDefine[labeledShelf]("shelf", 2,
					schema.Lens(1, "label", tc.step, schema.EachValue("Boxes", schema.Add("Label", "")))), node.Mirrors(1),
					node.On("fill", func(*node.Turn, *labeledShelf, fill) (none, error) { return none{}, nil }),
					node.Query("count", func(*node.Turn, *labeledShelf, none) (inventory, error) { return inventory{}, nil }))

				old := s.start(node.Config{Release: "1.0.0", Voters: 3, Kinds: []node.Kind{shelfKind(node.Mirrors(1))}})
				tell(t, old, fill{0, tc.boxes})

				heir := s.start(node.Config{Release: "2.0.0", Voters: 3, Kinds: []node.Kind{next}})
				s.start(s.configs[heir])
				s.awaitMirrorOf("shelf/s")
				s.Advance(20 * time.Second)

				for range limit {
					tell(t, old, fill{0, 1})
				}

				tell(t, old, fill{tc.boxes, tc.boxes + 1})
				s.Kill(old)
				s.Advance(40 * time.Second)

				if _, err := node.Ask[inventory](t.Context(), heir.Node, "shelf/s", "count", none{}); !errors.Is(err, segue.ErrPoisoned) {
					t.Fatalf("the new release answered with %v, want the process parked", err)
				}

				old = s.boot(s.configs[old])
				s.Advance(30 * time.Second)
				wantInventory(t, old, inventory{Turns: limit + 2, Boxes: tc.boxes + 1, Count: tc.boxes + limit + 1})
			})
		})
	}
}

func TestPoisonedProcessStaysPoisoned(t *testing.T) {
	for name, policy := range map[string]node.OnLost{"refuse": node.Refuse, "empty": node.Empty} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				cfg := release("1.0.0", node.WhenLost(policy))
				cfg.Name = "a"
				cfg.DataDir = t.TempDir()
				cfg.Checkpoint = true
				n := c.Start(cfg)

				add(t, n, "k", 1)
				must(t, testcluster.Poison(t.Context(), n.Admin(), "c/k", "a bug"))

				for range 2 { // the second checkpoint is written from the restored record
					if err := c.Stop(n); err != nil {
						t.Fatal(err)
					}

					n = c.Start(cfg)
					wantError(t, n, "k", "end", segue.ErrPoisoned)
				}

				heir := c.Start(release("1.0.0", node.WhenLost(policy)))
				if err := c.Stop(n); err != nil {
					t.Fatal(err)
				}

				wantError(t, heir, "k", "end", segue.ErrPoisoned)
			})
		})
	}
}

// The older release has no entry of its own, and only carries those of a container that it lacks.
func TestCheckpointKeepsTheEntriesOfANewerRelease(t *testing.T) {
	type annexedShelf struct {
		Turns int64
		Boxes section.Map[int64, box]
		Annex section.Map[int64, box]
	}

	const boxes = 300

	annexed := node.NewKind(schema.MustDefine[annexedShelf]("shelf", 2, schema.Lens(1, "annex", schema.Add("Annex", map[int64]box{}))),
		node.On("fill", func(_ *node.Turn, s *annexedShelf, m fill) (none, error) {
			for ; m.From < m.To; m.From++ {
				s.Annex.Update(m.From, func(b *box) { b.Padding = strings.Repeat("x", boxSize) })
			}

			return none{}, nil
		}),
		node.Query("count", func(_ *node.Turn, s *annexedShelf, _ none) (inventory, error) {
			return inventory{Boxes: int64(s.Annex.Len())}, nil
		}))

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		older := node.Config{Name: "old", DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{shelfKind()}}
		newer := node.Config{Release: "2.0.0", Kinds: []node.Kind{annexed}}

		old, next := c.Start(older), c.Start(newer)
		c.Rollout("2.0.0")
		tell(t, next, fill{0, boxes})
		c.Undo()

		if err := errors.Join(c.Stop(next), c.Stop(old)); err != nil {
			t.Fatal(err)
		}

		c.Start(older)
		next = c.Start(newer)
		c.Rollout("2.0.0")
		wantInventory(t, next, inventory{Boxes: boxes})
	})
}
