//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

const boxSize = 1000

type (
	box struct {
		Count   int64
		Padding string
	}
	shelf struct {
		Turns int64
		Boxes section.Map[int64, box]
	}
	labeledBox struct {
		Count   int64
		Padding string
		Label   string
	}
	labeledShelf struct {
		Turns int64
		Boxes section.Map[int64, labeledBox]
	}
	fill      struct{ From, To int64 }
	label     struct{ Box int64 }
	inventory struct{ Turns, Boxes, Count, Labels int64 }
)

func shelfKind(options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[shelf]("shelf", 1), append(options,
		node.On("fill", func(_ *node.Turn, s *shelf, m fill) (none, error) {
			for s.Turns++; m.From < m.To; m.From++ {
				s.Boxes.Update(m.From, func(b *box) { b.Count, b.Padding = b.Count+1, strings.Repeat("x", boxSize) })
			}

			return none{}, nil
		}),
		node.Query("count", func(_ *node.Turn, s *shelf, _ none) (inventory, error) {
			i := inventory{Turns: s.Turns, Boxes: int64(s.Boxes.Len())}
			for _, b := range s.Boxes.All() {
				i.Count += b.Count
			}

			return i, nil
		}))...)
}

func labeledShelfKind() node.Kind {
	return node.NewKind(schema.MustDefine[labeledShelf]("shelf", 2, schema.Lens(1, "label", schema.EachValue("Boxes", schema.Add("Label", "")))),
		node.On("fill", func(_ *node.Turn, s *labeledShelf, m fill) (none, error) {
			for s.Turns++; m.From < m.To; m.From++ {
				s.Boxes.Update(m.From, func(b *labeledBox) { b.Count, b.Padding = b.Count+1, strings.Repeat("x", boxSize) })
			}

			return none{}, nil
		}),
		node.On("label", func(_ *node.Turn, s *labeledShelf, m label) (none, error) {
			s.Boxes.Update(m.Box, func(b *labeledBox) { b.Label = "fragile" })

			return none{}, nil
		}),
		node.Query("count", func(_ *node.Turn, s *labeledShelf, _ none) (inventory, error) {
			i := inventory{Turns: s.Turns, Boxes: int64(s.Boxes.Len())}
			for _, b := range s.Boxes.All() {
				i.Count += b.Count
				if b.Label != "" {
					i.Labels++
				}
			}

			return i, nil
		}))
}

func tell(t *testing.T, n *seguetest.Node, message any) {
	t.Helper()

	if _, err := node.Call[none](t.Context(), n.Node, "shelf/s", message); err != nil {
		t.Fatalf("%T: %v", message, err)
	}
}

func wantInventory(t *testing.T, n *seguetest.Node, want inventory) {
	t.Helper()

	if got, err := node.Ask[inventory](t.Context(), n.Node, "shelf/s", "count", none{}); err != nil || got != want {
		t.Fatalf("inventory %+v, %v; want %+v", got, err, want)
	}
}

// A meteredStore counts the bytes that are written.
type meteredStore struct {
	store.Store

	written atomic.Int64
}

func (m *meteredStore) Write(ctx context.Context, batches []store.Batch) error {
	for _, b := range batches {
		for _, op := range b.Ops {
			m.written.Add(int64(len(op.Value)))
		}
	}

	return m.Store.Write(ctx, batches)
}

func TestSectionedStateWritesOnlyChanges(t *testing.T) {
	for name, boxes := range map[string]int64{"small": 20, "in pieces": 300} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				const turns = 1000

				metered := &meteredStore{Store: s.database.Open()}
				cfg := node.Config{Name: "a", Kinds: []node.Kind{shelfKind()}, Durability: node.DurabilitySync, Store: metered}
				n := s.Start(cfg)
				tell(t, n, fill{0, boxes})
				metered.written.Store(0)

				for i := range int64(turns) {
					tell(t, n, fill{i % boxes, i%boxes + 1})
				}

				if each := metered.written.Load() / turns; each > 4*boxSize {
					t.Errorf("a turn that changes %d bytes writes %d", boxSize, each)
				}

				stored := 0
				for record := range store.All(t.Context(), metered, segue.ShardOf(segue.Address{Kind: "shelf", Key: "s"}, 8), store.Query{}) {
					stored += len(record.Value)
				}

				if most := 2*int(boxes)*boxSize + 100<<10; stored > most {
					t.Errorf("the store holds %d bytes, want at most %d after compaction", stored, most)
				}

				s.crash()
				wantInventory(t, s.boot(cfg), inventory{Turns: turns + 1, Boxes: boxes, Count: boxes + turns})
			})
		})
	}
}

// The labels pass through the older release as residue, in its memory and in its store.
func TestSectionedStateAcrossReleasesAndCrashes(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		const boxes = 300

		s.start(node.Config{Release: "0.1.0"}) // a keeper, which votes
		a := s.start(node.Config{Release: "1.0.0", Kinds: []node.Kind{shelfKind()}})
		b := s.start(node.Config{Release: "2.0.0", Kinds: []node.Kind{labeledShelfKind()}})

		restart := func(n *seguetest.Node) *seguetest.Node {
			s.Kill(n)

			if s.database != nil {
				n = s.start(s.configs[n])
				s.Advance(time.Minute)

				return n
			}

			s.disk(n).Crash()

			return s.boot(s.configs[n])
		}

		tell(t, a, fill{0, boxes})
		tell(t, a, fill{0, 1})
		s.Rollout("2.0.0")
		tell(t, b, label{7})
		b = restart(b)
		wantInventory(t, b, inventory{2, boxes, boxes + 1, 1})

		s.Undo()
		tell(t, a, fill{7, 9})
		a = restart(a)
		wantInventory(t, a, inventory{3, boxes, boxes + 3, 0})

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds()})
		if err != nil {
			t.Fatal(err)
		}

		s.WaitRollout(ro.Revision)
		tell(t, b, label{8})
		wantInventory(t, b, inventory{3, boxes, boxes + 3, 2})

		s.Kill(b) // the mirror takes over
		s.Advance(time.Minute)
		tell(t, a, fill{0, 1})
		wantInventory(t, restart(a), inventory{4, boxes, boxes + 4, 0})
		s.wantNoLosses()
	})
}

// A crashingStore fails once its node claims a shard, before the node has rewritten anything.
type crashingStore struct{ store.Store }

func (c crashingStore) Write(ctx context.Context, batches []store.Batch) error {
	if batches[0].Token != (segue.Token{}) {
		return errUnreachable
	}

	return c.Store.Write(ctx, batches)
}

func TestSharedStoreIsReadableBeforeADowngradeCommits(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		const boxes = 300

		old := node.Config{Release: "1.0.0", Kinds: []node.Kind{shelfKind()}, Durability: node.DurabilitySync}
		b := s.start(node.Config{Release: "2.0.0", Kinds: []node.Kind{labeledShelfKind()}})
		tell(t, b, fill{0, boxes})

		old.Name, old.Store = "a", crashingStore{s.database.Open()}
		s.Start(old)

		if _, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.0", Stages: []int{100}}); err != nil {
			t.Fatal(err)
		}

		s.Eventually(func() error {
			owners, err := s.Admin().Owners(t.Context(), admin.OwnerFilter{})
			if slices.ContainsFunc(owners, func(o admin.Owner) bool { return o.Release != old.Release }) {
				return fmt.Errorf("not all shards have moved: %+v", owners)
			}

			return err
		})
		s.crash()
		wantInventory(t, s.boot(old), inventory{1, boxes, boxes, 0})
	})
}

func TestQuarantinedProcessIsDurable(t *testing.T) {
	quarantinedProcessIsDurable(t, node.DurabilitySync)
}

// No loss would be reported for it, so it must not lose even its last write.
func TestQuarantinedAsyncProcessIsDurable(t *testing.T) {
	quarantinedProcessIsDurable(t, node.DurabilityAsync)
}

func quarantinedProcessIsDurable(t *testing.T, level node.Durability) {
	t.Helper()

	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		picky := schema.MustDefine[counter]("c", 1, schema.Validate(func(c counter) error {
			if c.N >= 3 {
				return segue.ErrBadRequest
			}

			return nil
		}))
		next := node.Config{Release: "2.0.0", Kinds: []node.Kind{node.NewKind(picky,
			node.On("add", func(_ *node.Turn, c *counter, _ tick) (counter, error) { c.N++; return *c, nil }),
			node.Query("get", func(_ *node.Turn, c *counter, _ none) (counter, error) { return *c, nil }),
			action("end", func(t *node.Turn, _ *counter) error { t.End(); return nil }),
			action("panic", func(*node.Turn, *counter) error { panic("write") }))}}

		s.start(node.Config{Release: "0.1.0"})
		a, b := s.start(release("1.0.0", node.Durable(level))), s.start(next)
		eachKey(func(key string) { add(t, a, key, 1) })

		for i := range int64(3) {
			add(t, a, "misfit", i+1)
		}

		if _, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", MaxQuarantined: new(1)}); err != nil {
			t.Fatal(err)
		}

		s.Advance(20 * time.Second)

		if list, err := s.Admin().Quarantined(t.Context()); err != nil || len(list) != 1 {
			t.Fatalf("quarantined: %+v, %v", list, err)
		}

		add(t, b, "misfit", 4)
		s.Kill(a)

		if s.database == nil {
			s.disk(a).Crash()
			a = s.boot(s.configs[a])
		} else {
			a = s.start(s.configs[a])
			s.Advance(time.Minute)
		}

		add(t, a, "misfit", 5)
		eachKey(func(key string) { expect(t, a, key, "get", 1) })
		s.wantNoLosses()
	})
}
