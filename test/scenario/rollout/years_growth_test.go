//go:build scenarios || simulation

package rollout_test

import (
	"io/fs"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
)

const sampleEvery = 5 * cycle // releases

// The shards of a shared store that hold no processes.
const (
	metaShard      = 1 << 31
	positionShards = 4096
)

// growth has the samples of each quantity.
type growth map[string][]int

func (g growth) add(name string, value int) { g[name] = append(g[name], value) }

// check compares the peaks of the last two quarters. Histories with a fixed limit have filled by then,
// and a quantity that grows with each release would gain up to a third.
func (g growth) check(t *testing.T) {
	t.Helper()

	for _, name := range slices.Sorted(maps.Keys(g)) {
		samples := g[name]
		quarter := len(samples) / 4
		before, last := slices.Max(samples[2*quarter:3*quarter]), slices.Max(samples[3*quarter:])

		t.Logf("%s: %v", name, samples)

		if last > before+before/10 {
			t.Errorf("%s: the peak has grown from %d to %d", name, before, last)
		}
	}
}

func (l *lifetime) measure(g growth, releases int) {
	var memory runtime.MemStats

	l.Advance(3 * time.Minute) // cached replies expire, as they do between real releases
	l.ForgetExited()
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&memory)
	g.add("heap bytes", int(memory.HeapAlloc))
	g.add("goroutines", runtime.NumGoroutine())
	g.add("bytes of the keeper's Raft directory", l.sizeOf(filepath.Join(l.dir, "keeper")))
	g.add("bytes of its snapshots", l.sizeOf(filepath.Join(l.dir, "keeper", "snapshots"))) // the preallocated log would hide their growth
	g.add("bytes of the host's data directory", l.sizeOf(l.hostConfig.DataDir))

	manifests := 0

	for _, s := range node.Schemas(l.hostConfig.Kinds...) {
		b, err := wire.Marshal(s.Manifest())
		must(l.t, err)

		manifests += len(b)
	}

	g.add("manifest bytes", manifests)

	if l.database != nil {
		g.add("stored bytes of processes", l.storedBytes(0, 2))
		g.add("stored bytes of metadata", l.storedBytes(metaShard, 1))

		// The cluster remembers the positions of up to 2,048 starts, so only the cost of each can level off here.
		g.add("stored bytes of positions per release", l.storedBytes(metaShard+1, positionShards)/releases)
	}
}

func (l *lifetime) sizeOf(dir string) (size int) {
	must(l.t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += int(info.Size())
		}

		return err
	}))

	return size
}

func (l *lifetime) storedBytes(from, shards segue.ShardID) (size int) {
	for i := range shards {
		for r, err := range store.All(l.t.Context(), l.hostConfig.Store, from+i, store.Query{}) {
			must(l.t, err)

			size += len(r.Key) + len(r.Value)
		}
	}

	return size
}
