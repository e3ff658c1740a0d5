package wiretest

import "runtime"

// Bounded fails if f, which decodes n bytes, allocates much more than that.
func Bounded(t TB, n int, f func()) {
	t.Helper()

	var before, after runtime.MemStats

	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)

	if used := after.TotalAlloc - before.TotalAlloc; used > 8<<20+64*uint64(n) {
		t.Fatalf("%d bytes took %d bytes of memory", n, used)
	}
}
