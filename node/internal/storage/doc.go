// Package storage is the subsystem that keeps state outside the memory of its owner, and brings it back. It owns the
// store, passivation, checkpoints, retained copies, the recall of a state from its mirror, and the check of a release
// that starts on stored state.
//
// It may use the subsystems core and process. No other subsystem writes or deletes stored state.
package storage
