package section_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/section"
)

// Any turn can be rolled back without affecting committed turns or change tracking.
func TestRestore(t *testing.T) {
	t.Parallel()

	layout := section.LayoutOf(reflect.TypeFor[shelf]())

	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 2))
		s, copied := &shelf{}, &shelf{}
		follows := seed%2 == 0

		if follows {
			layout.Follow(s, true)
		}

		for range 20 {
			past := layout.Keep(s)
			before := plain(s)

			turn(r, s)
			s.Title += "."

			if r.IntN(3) > 0 {
				past.End()
			} else {
				s = &shelf{Title: before.Title}
				past.Restore(s)

				if diff := cmp.Diff(before, plain(s)); diff != "" {
					t.Fatalf("seed %d: what came back differs (-want +got):\n%s", seed, diff)
				}
			}

			if !follows || r.IntN(2) == 0 {
				continue
			}

			piece, err := layout.Take(s, 1000)
			if err == nil {
				err = layout.Merge(copied, piece)
			}

			copied.Title = s.Title

			if diff := cmp.Diff(plain(s), plain(copied)); diff != "" || err != nil {
				t.Fatalf("seed %d: %v, the copy differs (-want +got):\n%s", seed, err, diff)
			}
		}
	}
}

// Neither the cost of a snapshot nor the data to send after a rollback grows with the state.
func TestKeepManyChangeFew(t *testing.T) { // not parallel: it counts the whole program's allocations
	var s struct{ Lines section.Map[int, int] }
	for i := range 100_000 {
		s.Lines.Set(i, i)
	}

	l := section.LayoutOf(reflect.TypeOf(s))
	l.Follow(&s, false)

	// The runtime allocates when it starts a thread for an idle processor, so leave none idle.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	runtime.GC() // keeps a collection out of the measurement

	var before, after runtime.MemStats

	runtime.ReadMemStats(&before)

	past := l.Keep(&s)
	s.Lines.Set(7, 8)
	s.Lines.Delete(8)
	s.Lines.Set(-1, 1)
	past.Restore(&s)
	runtime.ReadMemStats(&after)

	if size := after.TotalAlloc - before.TotalAlloc; size > 10_000 {
		t.Errorf("to take back three changes of 100,000 entries took %d bytes", size)
	}

	if changed, all := l.Waiting(&s); changed != 3 || !all {
		t.Errorf("%d entries wait, and that is all: %t, want 3", changed, all)
	}

	got := maps.Collect(s.Lines.All())
	if _, fresh := got[-1]; fresh || len(got) != 100_000 || got[7] != 7 || got[8] != 8 {
		t.Errorf("%d entries came back, with %d and %d, want 100,000 with 7 and 8", len(got), got[7], got[8])
	}
}
