// Package host runs the processes of one node, and has package image encode and decode them. The
// handoff driver calls [Host.Do] under a shard's lock, so the host only queues work there; workers
// run handlers and encoders and report back. The host performs no network I/O and reaches other
// components through [Hooks].
//
// Anything else is a package of its own, which plugs in by one of these:
//
//   - An [Observer] follows turns, as packages turnstats and replay do.
//   - A [Command] reads or replaces one [Process] in a turn, as those of package operator do.
//   - [Host.Entries] and [Host.Inspect] read states outside turns, for package statescan.
//   - [Host.RunOnCopy] runs a handler without effects, for package replay.
package host
