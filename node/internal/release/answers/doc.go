// Package answers compares what two releases do with the same message and state. It is pure:
// package replay runs the handlers, and package preflight carries their outcomes between nodes.
//
// [Compare] finds the fields in which two outcomes differ, a [Tally] counts them, and [Entry] keeps
// the report in the notes of a rollout.
package answers
