package syncmap_test

import (
	"maps"
	"sync"
	"testing"

	"github.com/segue-cluster/segue/internal/base/syncmap"
)

func TestConcurrentFirstUsesShareOneMap(t *testing.T) {
	t.Parallel()

	const writers = 8

	for range 200 {
		var (
			m     syncmap.Map
			group sync.WaitGroup
		)

		for i := range writers {
			group.Go(func() { m.Store(i, i) })
		}

		group.Wait()

		if got := maps.Collect(m.Range); len(got) != writers {
			t.Fatalf("the map has %v, want %d entries", got, writers)
		}
	}
}

func TestLoadDoesNotAllocate(t *testing.T) {
	type address struct{ kind, key string }

	var m syncmap.Map

	key := address{"kind", t.Name()}
	m.Store(key, true)

	if got := testing.AllocsPerRun(100, func() { m.Load(key) }); got > 0 {
		t.Errorf("Load allocates %v times", got)
	}
}
