package seguemap_test

import (
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
)

var errNegative = errors.New("negative")

var counters = seguemap.MustDefine[int]("counters", 1, schema.Validate(func(n int) error {
	if n < 0 {
		return errNegative
	}

	return nil
}))

func start[V any](c *seguetest.Cluster, release string, d *seguemap.Definition[V], options ...node.KindOption) *seguemap.Map[V] {
	return d.Open(c.Start(node.Config{Release: release, Kinds: []node.Kind{d.Kind(options...)}}).Node)
}

func check(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func update[V any](t *testing.T, m *seguemap.Map[V], key string, change func(*V), options ...seguemap.WriteOption) {
	t.Helper()

	if _, err := m.Update(t.Context(), key, func(v *V, _ bool) error { change(v); return nil }, options...); err != nil {
		t.Error(err)
	}
}

func increment(n *int) { *n++ }

func wantEntries[V any](t *testing.T, m *seguemap.Map[V], want map[string]V) {
	t.Helper()

	got := map[string]V{}

	check(t, m.Range(t.Context(), func(key string, v V) bool {
		got[key] = v
		if again, found, err := m.Get(t.Context(), key); !found || !cmp.Equal(again, v) {
			t.Errorf("Get(%q) = %v, %v, %v, want %v", key, again, found, err, v)
		}

		return true
	}))

	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("entries (-want +got):\n%s", diff)
	}
}

func TestAnyStringIsAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hashOfEmpty = "#e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

		m, want := start(seguetest.New(t), "1.0.0", counters), map[string]int{}

		for i, key := range []string{"", hashOfEmpty, "a/b", "..", "\x00", "\xff", "\xfe", "東京", strings.Repeat("k", 100_000)} {
			check(t, m.Put(t.Context(), key, i))
			want[key] = i
		}

		wantEntries(t, m, want)

		visits := 0
		check(t, m.Range(t.Context(), func(string, int) bool { visits++; return false }))

		if visits != 1 {
			t.Errorf("Range made %d visits, want it to stop after 1", visits)
		}

		for key := range want {
			check(t, errors.Join(m.Delete(t.Context(), key), m.Delete(t.Context(), key)))
		}

		wantEntries(t, m, map[string]int{})
	})
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		m := start(c, "1.0.0", counters)
		deadline := time.Now().Add(20 * time.Second)

		for _, key := range []string{"updated", "replaced", "persisted", "extended", "past"} {
			check(t, m.Put(t.Context(), key, 0, seguemap.TTL(time.Until(deadline))))
		}

		update(t, m, "updated", increment)
		check(t, m.Put(t.Context(), "replaced", 1))
		update(t, m, "persisted", increment, seguemap.NoExpiry())
		update(t, m, "extended", increment, seguemap.TTL(math.MaxInt64))
		update(t, m, "past", increment, seguemap.TTL(0))

		m = start(c, "1.1.0", counters)
		c.Rollout("1.1.0")
		c.Advance(time.Until(deadline) - time.Second)
		wantEntries(t, m, map[string]int{"updated": 1, "replaced": 1, "persisted": 1, "extended": 1})
		c.Advance(2 * time.Second)
		wantEntries(t, m, map[string]int{"replaced": 1, "persisted": 1, "extended": 1})

		for key, err := range c.Nodes()[1].Keys(t.Context(), "counters", "updated") {
			t.Errorf("expired entry still has a process: %q, %v", key, err)
		}
	})
}

func TestDowntimeCountsTowardsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		cfg := node.Config{Name: "a", DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{counters.Kind()}}
		m := counters.Open(c.Start(cfg).Node)
		check(t, m.Put(t.Context(), "short", 1, seguemap.TTL(time.Minute)))
		check(t, m.Put(t.Context(), "long", 2, seguemap.TTL(time.Hour)))
		check(t, c.Stop(c.Nodes()...))
		c.Advance(2 * time.Minute)
		wantEntries(t, counters.Open(c.Start(cfg).Node), map[string]int{"long": 2})
	})
}

func TestUpdateOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, ctx := start(seguetest.New(t), "1.0.0", counters), t.Context()
		check(t, m.Put(ctx, "k", 1))

		errAbort := errors.New("abort")

		for want, change := range map[error]func(*int, bool) error{
			errAbort:             func(n *int, _ bool) error { *n = 9; return errAbort },
			errNegative:          func(n *int, _ bool) error { *n = -1; return nil },
			seguemap.ErrConflict: func(n *int, _ bool) error { *n = 9; return errors.Join(m.Delete(ctx, "k"), m.Put(ctx, "k", 1)) },
		} {
			if _, err := m.Update(ctx, "k", change); !errors.Is(err, want) {
				t.Errorf("Update() = %v, want %v", err, want)
			}

			wantEntries(t, m, map[string]int{"k": 1})
		}

		_, err := m.Update(ctx, "k", func(*int, bool) error { return seguemap.ErrDelete })
		check(t, err)
		wantEntries(t, m, map[string]int{})
	})
}

func TestValueSizes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, texts := seguetest.New(t), seguemap.MustDefine[string]("texts", 1)
		start(c, "1.0.0", texts)
		remote, large := start(c, "1.1.0", texts), strings.Repeat("x", 7<<20)
		check(t, remote.Put(t.Context(), "k", large))

		if err := remote.Put(t.Context(), "k", large+large); !errors.Is(err, segue.ErrTooLarge) {
			t.Errorf("Put() = %v, want %v", err, segue.ErrTooLarge)
		}

		if got, _, err := remote.Get(t.Context(), "k"); got != large {
			t.Errorf("Get() = %d bytes, %v, want %d", len(got), err, len(large))
		}
	})
}

func TestLostCacheEntriesAreAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		c.Start(node.Config{})
		check(t, start(c, "1.0.0", counters, node.WhenLost(node.Empty)).Put(t.Context(), "k", 5))
		c.Advance(5 * time.Second)
		c.Kill(c.Nodes()[1])

		m := start(c, "1.0.0", counters, node.WhenLost(node.Empty))
		update(t, m, "k", increment)
		wantEntries(t, m, map[string]int{"k": 1})
	})
}

func TestDeleteWorksWithExhaustedMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mib atomic.Uint64

		cfg := node.Config{Kinds: []node.Kind{counters.Kind()}, Memory: func() (used, limit uint64) { return mib.Load() << 20, 100 << 20 }}
		m := counters.Open(seguetest.New(t).Start(cfg).Node)

		check(t, m.Put(t.Context(), "a", 1))
		check(t, m.Put(t.Context(), "b", 1))
		mib.Store(99)
		time.Sleep(time.Second)

		if err := m.Put(t.Context(), "b", 2); !errors.Is(err, segue.ErrMemoryLimit) {
			t.Errorf("Put() = %v, want a refusal", err)
		}

		check(t, m.Delete(t.Context(), "a"))
		check(t, m.Delete(t.Context(), "absent"))
		mib.Store(0)
		wantEntries(t, m, map[string]int{"b": 1})
	})
}
