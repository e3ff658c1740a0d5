//go:build (scenarios || simulation) && race

package sim_test

import "runtime"

// The race detector has one context for all timers of a bubble (go1.26,
// runtime.timer.unlockAndRun) and breaks down when two of them fire at once on two
// processors.
var _ = runtime.GOMAXPROCS(1)
