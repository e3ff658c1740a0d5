//go:build race

package node_test

import "runtime"

// The race detector of Go 1.26 has one context for all timers of a bubble, and can crash when two
// of them fire at once on two processors.
var _ = runtime.GOMAXPROCS(1)
