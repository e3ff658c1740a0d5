//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

// The zoo has one kind for each feature that a member of a block can have. Version 2 of each
// state stores its numbers doubled.
type (
	animal struct{ Fed, Rings int }
	herd   struct {
		Fed, Rings int
		Members    section.Map[string, animal]
	}
	feed struct{}
	ring struct{}
	bite struct{}
)

const (
	animals  = 12                // of each kind, in one shard
	zooDelay = 100 * time.Second // of timers, expiry and TTL: long enough to stay packed for a sweep
)

var zooKinds = []string{"timer", "periodic", "expiry", "hook", "herd"}

type zoo struct {
	version schema.Version
	voters  int
	options []node.KindOption
	frames  frameCounts
	active  atomic.Int32 // processes with a hook
}

func (z *zoo) steps(ops ...schema.Op) []schema.Part {
	if z.version == 1 {
		return nil
	}

	return []schema.Part{schema.Lens(1, "Meals count twice.", append(ops, doubled())...)}
}

func doubled() schema.Op {
	return schema.Convert("Fed", func(n int) (int, error) { return 2 * n, nil }, func(n int) (int, error) { return n / 2, nil })
}

func (z *zoo) animalKind(name string, fed func(*node.Turn) error, options ...node.KindOption) node.Kind {
	unit := int(z.version)

	return node.NewKind(schema.MustDefine[animal](name, z.version, z.steps()...), append(append(options, z.options...),
		node.On("feed", func(t *node.Turn, s *animal, _ feed) (none, error) { s.Fed += unit; return none{}, fed(t) }),
		node.On("ring", func(_ *node.Turn, s *animal, _ ring) (none, error) { s.Rings++; return none{}, nil }),
		node.On("bite", func(*node.Turn, *animal, bite) (none, error) { panic("bitten") }),
		node.Query("get", func(_ *node.Turn, s *animal, _ none) (animal, error) { return animal{s.Fed / unit, s.Rings}, nil }))...)
}

func (z *zoo) herdKind() node.Kind {
	unit := int(z.version)

	return node.NewKind(schema.MustDefine[herd]("herd", z.version, z.steps(schema.EachValue("Members", doubled()))...), append(z.options,
		node.On("feed", func(_ *node.Turn, s *herd, _ feed) (none, error) {
			s.Members.Set(fmt.Sprint(s.Members.Len()), animal{Fed: unit})

			return none{}, nil
		}),
		node.Query("get", func(_ *node.Turn, s *herd, _ none) (sum animal, _ error) {
			for _, a := range s.Members.All() {
				sum.Fed += a.Fed
			}

			return animal{Fed: sum.Fed / unit}, nil
		}))...)
}

func (z *zoo) cages() *seguemap.Definition[animal] {
	return seguemap.MustDefine[animal]("cage", z.version, z.steps()...)
}

func (z *zoo) config() node.Config {
	nothing := func(*node.Turn) error { return nil }
	hook := node.OnActivate(func(context.Context, string, *animal) (func(node.Reason), error) {
		z.active.Add(1)

		return func(node.Reason) { z.active.Add(-1) }, nil
	})

	return z.frames.of(node.Config{Release: fmt.Sprint(z.version, ".0.0"), Shards: 1, Voters: z.voters, Kinds: []node.Kind{
		z.animalKind("timer", func(t *node.Turn) error { return t.After("t", zooDelay, ring{}) }),
		z.animalKind("periodic", func(t *node.Turn) error { return t.Every("t", zooDelay/5, ring{}) }),
		z.animalKind("expiry", nothing, node.ExpireIdle(zooDelay)),
		z.animalKind("hook", nothing, hook), z.herdKind(), z.cages().Kind(z.options...),
	}})
}

func eachAnimal(kinds []string, f func(address string)) {
	for _, kind := range kinds {
		for i := range animals {
			f(fmt.Sprint(kind, "/", i))
		}
	}
}

func feedAll(t *testing.T, n *seguetest.Node, id string, kinds ...string) {
	t.Helper()
	eachAnimal(kinds, func(address string) {
		_, err := node.CallOnce[none](t.Context(), n.Node, id, address, feed{})
		must(t, err)
	})
}

func wantAnimals(t *testing.T, n *seguetest.Node, want animal, kinds ...string) {
	t.Helper()
	eachAnimal(kinds, func(address string) {
		if got, err := node.Ask[animal](t.Context(), n.Node, address, "get", none{}); err != nil || got != want {
			t.Fatalf("%s = %+v, %v; want %+v", address, got, err, want)
		}
	})
}

func (z *zoo) populate(t *testing.T, n *seguetest.Node) {
	t.Helper()
	feedAll(t, n, "first", zooKinds...)
	eachAnimal([]string{"key"}, func(key string) {
		must(t, z.cages().Open(n.Node).Put(t.Context(), key, animal{Fed: 1}, seguemap.TTL(zooDelay)))
	})
}

// wantBlocks requires that the processes arrived in blocks, except for the first of each session.
func (z *zoo) wantBlocks(t *testing.T) {
	t.Helper()

	if blocks, flips := z.frames[handoff.FrameTake].Load(), z.frames[handoff.FrameFlip].Load(); blocks <= int32(len(zooKinds)) || flips >= animals/2 {
		t.Errorf("%d blocks and %d single processes arrived, want every kind in blocks", blocks, flips)
	}
}

func wantKeys(t *testing.T, n *seguetest.Node, kind string, want int) {
	t.Helper()

	got := 0

	for _, err := range n.Admin().Keys(t.Context(), kind, "") {
		must(t, err)

		got++
	}

	if got != want {
		t.Errorf("kind %s has %d processes, want %d", kind, got, want)
	}
}

// Without any call, hooks run on arrival, and timers, idle expiry and TTLs take effect on time.
func TestEveryKindMovesInBlocks(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) {
		t.Helper()

		s.volatile = true
		from, to := &zoo{version: 1}, &zoo{version: 2}
		old, next := s.start(from.config()), s.start(to.config())
		from.populate(t, old)

		began := time.Now()

		s.Rollout("2.0.0")
		to.wantBlocks(t)

		moved := time.Now()

		s.Advance(time.Until(began.Add(zooDelay - time.Second)))

		if before, after := from.active.Load(), to.active.Load(); before != 0 || after != animals {
			t.Errorf("%d hooks are active on the old node and %d on the new one, want 0 and %d", before, after, animals)
		}

		wantKeys(t, next, "cage", animals)
		wantKeys(t, next, "expiry", animals)
		s.Advance(2 * time.Second)
		wantKeys(t, next, "cage", 0)
		wantAnimals(t, next, animal{Fed: 1, Rings: 1}, "timer")
		wantAnimals(t, next, animal{Fed: 1, Rings: 5}, "periodic")
		s.Advance(time.Until(moved.Add(zooDelay)))
		wantKeys(t, next, "expiry", 0)

		feedAll(t, next, "second", "herd")
		s.Undo()
		wantAnimals(t, old, animal{Fed: 2}, "herd")
	})
}

// Members survive a power loss with their timers and request IDs, on the way up and back down.
// A shared store keeps the records that the new release can read.
func TestDurableProcessesMoveInBlocks(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) {
		t.Helper()

		var written atomic.Int32

		from, to := &zoo{version: 1}, &zoo{version: 2}
		old := s.start(from.config())
		from.populate(t, old)

		s.wrap = func(_ string, inner store.Store) store.Store { return processPuts{inner, &written} }
		next := s.start(to.config())

		s.Rollout("2.0.0")
		to.wantBlocks(t)

		if n := written.Load(); s.database != nil && n > 0 {
			t.Errorf("the new owner wrote %d unchanged processes to the shared store", n)
		}

		feedAll(t, next, "second", "herd")
		must(t, s.Stop(old))

		next = s.reboot(next)
		feedAll(t, next, "first", "hook", "herd")
		wantAnimals(t, next, animal{Fed: 1}, "timer", "hook")
		wantAnimals(t, next, animal{Fed: 2}, "herd")

		s.Advance(zooDelay / 4) // after a crash, hooks are on probation and move singly

		from = &zoo{version: 1}
		old = s.start(from.config())
		s.Rollout("1.0.0")
		from.wantBlocks(t)
		must(t, s.Stop(next))

		old = s.reboot(old)
		s.Advance(zooDelay)
		wantAnimals(t, old, animal{Fed: 1, Rings: 1}, "timer")
		wantAnimals(t, old, animal{Fed: 2}, "herd")
		s.wantNoLosses()
	})
}

// processPuts counts the records of processes that are written.
type processPuts struct {
	store.Store

	count *atomic.Int32
}

func (p processPuts) Write(ctx context.Context, batches []store.Batch) error {
	for _, b := range batches {
		for _, op := range b.Ops {
			if op.Kind == store.OpPut && op.Key[0] == 'p' {
				p.count.Add(1)
			}
		}
	}

	return p.Store.Write(ctx, batches)
}

// A mirror of a later release converts the members of blocks. It runs no hook, repairs a panic of
// the owner, applies deltas and takes over.
func TestMirrorsAreMadeFromBlocks(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) {
		t.Helper()

		s.volatile = true
		mirrored := []node.KindOption{node.Mirrors(1)}
		owner, mirror := &zoo{version: 1, options: mirrored}, &zoo{version: 2, voters: 3, options: mirrored}
		old := s.start(owner.config())
		owner.populate(t, old)

		next := s.start(mirror.config())
		s.start(mirror.config()) // for a majority
		s.awaitStatus(func(st *admin.Status) bool { return st.Tolerates == 1 && st.Shards.Mirrored == 1 })
		mirror.wantBlocks(t)

		if _, err := node.Call[none](t.Context(), old.Node, "timer/5", bite{}); !errors.Is(err, segue.ErrPoisoned) {
			t.Errorf("a handler that panics returned %v", err)
		}

		wantAnimals(t, old, animal{Fed: 1}, "timer")
		feedAll(t, old, "second", "herd")

		if n := mirror.active.Load(); n != 0 {
			t.Errorf("%d hooks are active on the mirror", n)
		}

		s.Kill(old)
		s.Advance(zooDelay)

		if n := mirror.active.Load(); n != animals {
			t.Errorf("%d hooks are active after the takeover, want %d", n, animals)
		}

		feedAll(t, next, "first", "timer", "herd")
		wantAnimals(t, next, animal{Fed: 1, Rings: 1}, "timer")
		wantAnimals(t, next, animal{Fed: 2}, "herd")
		s.wantNoLosses()
	})
}

// Owner and mirror exchange roles in blocks, which carry no state.
func TestMirroredKindsMoveInBlocks(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) {
		t.Helper()

		s.volatile = true
		mirrored := []node.KindOption{node.Mirrors(1)}
		from, to := &zoo{version: 1, options: mirrored}, &zoo{version: 2, options: mirrored}
		old := s.start(from.config())
		from.populate(t, old)
		s.start(from.config())
		s.awaitStatus(func(st *admin.Status) bool { return st.Shards.Mirrored == 1 })

		next := s.start(to.config())

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds()})
		must(t, err)

		if l := s.WaitRollout(ro.Revision).Ledger; l.Moved != 6*animals || l.AbortedSessions > 0 {
			t.Errorf("%d processes moved and %d sessions were aborted, want %d and 0", l.Moved, l.AbortedSessions, 6*animals)
		}

		to.wantBlocks(t)

		if n := to.frames[handoff.FrameSwapBack].Load(); n >= animals/2 {
			t.Errorf("%d processes were swapped singly", n)
		}

		feedAll(t, next, "second", "herd")
		s.Advance(zooDelay + time.Second)

		if before, after := from.active.Load(), to.active.Load(); before != 0 || after != animals {
			t.Errorf("%d hooks are active on the old nodes and %d on the new one, want 0 and %d", before, after, animals)
		}

		wantKeys(t, next, "expiry", 0)
		s.Undo()
		wantAnimals(t, old, animal{Fed: 1, Rings: 1}, "timer")
		wantAnimals(t, old, animal{Fed: 2}, "herd")
	})
}
