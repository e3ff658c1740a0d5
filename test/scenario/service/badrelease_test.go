//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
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

type (
	journal struct {
		N     int64
		Pages section.Map[int, string]
	}
	// A journalEntry adds pages. Its handler waits before it writes, and panics if asked to.
	journalEntry struct {
		Pages  int
		Wait   time.Duration
		Panics bool
	}
)

// journalRelease returns a release whose writes panic if it is bad, after they have changed the state.
func journalRelease(name string, bad bool, options ...node.KindOption) node.Config {
	options = append(options,
		node.On("write", func(_ *node.Turn, j *journal, m journalEntry) (counter, error) {
			time.Sleep(m.Wait) // simulated time

			for range m.Pages {
				j.Pages.Set(j.Pages.Len(), strings.Repeat("x", 1000))
			}

			if bad || m.Panics {
				j.N = -1

				panic("a bug")
			}

			j.N++

			return counter{j.N}, nil
		}),
		node.Query("get", func(_ *node.Turn, j *journal, _ none) (counter, error) { return counter{j.N}, nil }))

	return node.Config{Release: name, Kinds: []node.Kind{node.NewKind(schema.MustDefine[journal]("c", 1), options...)}}
}

const journals = 24

// journalWriters write to every process until they are stopped.
type journalWriters struct {
	acked   [journals]atomic.Int64
	panics  atomic.Int64
	stopped atomic.Bool
	group   sync.WaitGroup
}

// startJournalWriters makes one large process and many small ones. The turns differ in length, so
// that they end before and after each step of a session. With poison, every other message panics.
func startJournalWriters(t *testing.T, n *seguetest.Node, poison bool) *journalWriters {
	t.Helper()

	w := &journalWriters{}
	write := func(i int, m journalEntry) {
		switch _, err := node.Call[counter](t.Context(), n.Node, fmt.Sprint("c/", i), m); {
		case err == nil:
			w.acked[i].Add(1)
		case errors.Is(err, segue.ErrPoisoned):
			w.panics.Add(1)
		default:
			t.Errorf("write to %d: %v", i, err)
			w.stopped.Store(true)
		}
	}

	write(0, journalEntry{Pages: 200})

	for i := range journals {
		write(i, journalEntry{})
	}

	for i := range journals {
		for lane := range 2 { // a request always waits behind the running one
			w.group.Go(func() {
				for turn := lane; !w.stopped.Load(); turn++ {
					wait := time.Duration((i+turn)%3) * time.Duration(40+i) * time.Millisecond
					write(i, journalEntry{Wait: wait, Panics: poison && turn%2 == 0})
					time.Sleep(time.Millisecond) // a refusal takes no simulated time
				}
			})
		}
	}

	return w
}

// verify stops the writers, and requires exactly the acknowledged writes.
func (w *journalWriters) verify(s *site, n *seguetest.Node) {
	s.t.Helper()
	w.stopped.Store(true)
	w.group.Wait()

	if w.panics.Load() == 0 {
		s.t.Error("no caller saw a panic")
	}

	for i := range journals {
		want := w.acked[i].Load()
		if got, err := node.Ask[counter](s.t.Context(), n.Node, fmt.Sprint("c/", i), "get", none{}); err != nil || got.N != want {
			s.t.Errorf("process %d has %d writes, %v; want %d", i, got.N, err, want)
		}
	}

	s.wantNoLosses()
}

func rollBackBadRelease(s *site, bake time.Duration, options ...node.KindOption) {
	s.t.Helper()

	old := s.start(journalRelease("1.0.0", false, options...))
	if len(options) > 0 {
		s.start(journalRelease("1.0.0", false, options...))
	}

	s.start(journalRelease("2.0.0", true, options...))

	w := startJournalWriters(s.t, old, false)
	s.Advance(time.Second)

	ro, err := s.Admin().StartRollout(s.t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: bake.Milliseconds(), Stages: []int{100}})
	must(s.t, err)
	s.WaitRollout(ro.Revision)
	s.Advance(200 * time.Millisecond)

	ro, err = s.Admin().UndoRollout(s.t.Context(), admin.UndoRequest{})
	must(s.t, err)
	s.WaitRollout(ro.Revision)
	w.verify(s, old)
}

func TestPanickingReleaseLosesNoWrite(t *testing.T) {
	for name, options := range map[string][]node.KindOption{"bake": nil, "bake and mirrors": {node.Mirrors(1)}} {
		t.Run(name, func(t *testing.T) {
			onEverySite(t, func(_ *testing.T, s *site) { rollBackBadRelease(s, time.Hour, options...) })
		})
	}

	t.Run("store alone", func(t *testing.T) {
		onBothStores(t, func(_ *testing.T, s *site) { rollBackBadRelease(s, 0) })
	})

	t.Run("snapshots alone", func(t *testing.T) {
		onSite(t, false, func(_ *testing.T, s *site) {
			s.volatile = true
			rollBackBadRelease(s, 0)
		})
	})
}

// A message that panics in every release must not end the mirror when it meets a drain.
func TestPanicsDuringADrainLoseNoWrite(t *testing.T) {
	onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		nodes := s.trio(journalRelease("1.0.0", false, node.Mirrors(1)))

		for i := range 64 {
			_, err := node.Call[counter](t.Context(), nodes[0].Node, fmt.Sprint("c/first", i), journalEntry{})
			must(t, err)
		}

		s.awaitStatus(func(st *admin.Status) bool { return st.Health == admin.Healthy && st.Shards.Mirrored == 12 })

		w := startJournalWriters(t, nodes[0], true)
		must(t, s.Stop(nodes[2]))
		w.verify(s, nodes[0])
	})
}

// An unreadableStore fails all reads while down is set.
type unreadableStore struct {
	store.Store

	down *atomic.Bool
}

func (u unreadableStore) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	if u.down.Load() {
		return store.Page{}, store.ErrUnavailable
	}

	return u.Store.Scan(ctx, shard, q)
}

func TestPanicDuringAStoreOutageLosesNoWrite(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var down atomic.Bool

		s.wrap = func(_ string, inner store.Store) store.Store { return unreadableStore{inner, &down} }
		n := s.start(release("1.0.0"))
		add(t, n, "k", 1)

		down.Store(true)
		wantError(t, n, "k", "panic", segue.ErrPoisoned)
		s.Advance(10 * time.Second)
		down.Store(false)
		s.Advance(10 * time.Second)

		add(t, n, "k", 2)
		add(t, s.reboot(n), "k", 3)
		s.wantNoLosses()
	})
}

// A rescued process moves before its record is opened. The former owner still needs that record as a
// mirror, because the later writes reach it as deltas.
func TestMirrorKeepsARescuedProcessWhole(t *testing.T) {
	onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		const hang = time.Minute

		start := func(name string) *seguetest.Node { return s.start(journalRelease(name, false, node.Mirrors(1))) }
		write := func(n *seguetest.Node, m journalEntry) (counter, error) {
			return node.Call[counter](t.Context(), n.Node, "c/k", m)
		}

		old, next := start("1.0.0"), start("2.0.0")
		_, err := write(old, journalEntry{Pages: 3})
		must(t, err)
		s.Advance(5 * time.Second)

		if _, err := write(old, journalEntry{Wait: hang}); err == nil {
			t.Fatal("the hung write was acknowledged")
		}

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds(), Stages: []int{100}})
		must(t, err)
		s.WaitRollout(ro.Revision)

		_, err = write(next, journalEntry{Pages: 1})
		must(t, err)
		s.Kill(next)
		s.Advance(hang)

		if got, err := write(old, journalEntry{}); err != nil || got.N != 3 {
			t.Errorf("the process has %d writes, %v; want 3", got.N, err)
		}
	})
}

// A large process serves between its pieces, and each further hang would restart its copy.
func TestLargeProcessThatKeepsHangingMoves(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		hang := node.On("hang", func(*node.Turn, *journal, tock) (none, error) {
			<-t.Context().Done()

			return none{}, nil
		})

		old := s.start(journalRelease("1.0.0", false, hang))
		s.start(journalRelease("2.0.0", false, node.On("hang", func(*node.Turn, *journal, tock) (none, error) { return none{}, nil })))

		_, err := node.Call[counter](t.Context(), old.Node, "c/k", journalEntry{Pages: 200})
		must(t, err)

		var callers sync.WaitGroup
		defer callers.Wait()

		var ro admin.Rollout

		for i := range 8 {
			callers.Go(func() { node.Call[none](t.Context(), old.Node, "c/k", tock{}) })
			s.Advance(10 * time.Second)

			if i == 0 {
				ro, err = s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{100}})
				must(t, err)
			}
		}

		ro, err = s.Admin().Rollout(t.Context(), ro.Revision)
		if err != nil || ro.Phase != admin.Completed {
			t.Errorf("the rollout is %s, %v: %s", ro.Phase, err, ro.Message)
		}
	})
}
