//go:build !race

package host

import (
	"runtime"
	"testing"
)

// A move's allocations on both nodes, apart from the state, determine how often the garbage collector runs. The
// race detector allocates too.
func TestAllocationsOfMoves(t *testing.T) { // not parallel: it counts what all of the program allocates
	const n, mostAllocations, mostBytes = 4000, 14, 4500 // up to 1,300 of these bytes are in the retransmission buffer, until a ping

	// Each processor fills its own pools, so the totals grow with the number of processors.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	p := newPlane(t, 2, rowKind(func(int) int { return 1 << 10 }))
	for i := range n {
		p.fill(i)
	}

	var before, after runtime.MemStats

	runtime.ReadMemStats(&before)
	p.move(t, n)
	runtime.ReadMemStats(&after)

	allocations, size := (after.Mallocs-before.Mallocs)/n, (after.TotalAlloc-before.TotalAlloc)/n
	if allocations > mostAllocations || size > mostBytes {
		t.Errorf("moving a process of 1 KiB takes %d allocations of %d bytes, want at most %d of %d",
			allocations, size, mostAllocations, mostBytes)
	}

	t.Logf("%d allocations, %d bytes", allocations, size)
}
