// Package parts tests that no part of a process (state, timers, outbox, dead letters, cached replies) is lost or
// changed. One table-driven test combines every part with every place where a process can be (such as memory, a
// store or a backup) and every operation that converts, checks or copies it.
package parts
