// Package protocol is the handoff state machine.
//
// A [Replica] takes events and appends [Effects] for its caller to execute. The package does
// no I/O, reads no clock, takes no lock and starts no goroutine, so tests can explore every
// interleaving. The specification is docs/internals/handoff.md.
package protocol
