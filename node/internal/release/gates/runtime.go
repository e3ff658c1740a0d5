package gates

import (
	"math/bits"
	"runtime/metrics"
)

// waitBuckets is the length of [gate.Turns.Waits]. The last bucket starts at about half a second.
const waitBuckets = 21

// readRuntime returns the scheduling latencies of this program since its start, and the memory that
// the Go runtime holds.
func readRuntime() (waits []uint64, memory uint64) {
	samples := []metrics.Sample{
		{Name: "/sched/latencies:seconds"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)

	waits = make([]uint64, waitBuckets)

	h := samples[0].Value.Float64Histogram()
	for i, n := range h.Counts {
		micros := uint64(max(h.Buckets[i], 0) * 1e6) // the bucket's lower bound
		waits[min(bits.Len64(micros), waitBuckets-1)] += n
	}

	return waits, samples[1].Value.Uint64() - samples[2].Value.Uint64()
}
