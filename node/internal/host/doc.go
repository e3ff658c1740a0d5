// Package host runs the processes of one node, and has package image encode and decode them. The
// handoff driver calls [Host.Do] under a shard's lock, so the host only queues work there; workers
// run handlers and encoders and report back. The host performs no network I/O and reaches other
// components through [Hooks].
package host
