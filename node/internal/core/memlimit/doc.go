// Package memlimit keeps a node within its memory limit.
//
// The [Governor] turns the readings of a [Meter] into a [Level], and is asked before memory is allocated in
// proportion to load or state. [Program] is the meter of the running program. See docs/internals/memory.md.
//
// The only setting of the runtime that the package changes is its memory limit: see [DeriveSoftLimit].
// No decision blocks or waits for a garbage collection. The governor only refuses work, and never discards state.
package memlimit
