// Package turnstats keeps the statistics of a node's turns: counts and timings by handler, rankings of
// processes, the rate of writes, and faults such as stuck handlers. It is a [host.Observer].
package turnstats
