// Package fleet runs nodes and other programs as operating-system processes, for the demo, the
// benchmarks and the tests. Package fleettest adapts it to tests.
//
// A [Group] starts processes, collects their logs and kills them when it is closed. A [Fleet] is a
// group that also gives each [Node] a cookie, free loopback addresses and a data directory.
//
// No process outlives the program that started it, however that program ends.
package fleet
