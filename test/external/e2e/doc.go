// Package e2e tests clusters of real processes from outside. The test binary starts copies of itself as the nodes,
// and talks to them over HTTP as users and operators do. It halts a node at a chosen step of a handoff session,
// and kills nodes at that point. The package contains only tests.
//
// One short test runs by default. "make e2e" runs every combination of killed node and step, and "make soak" keeps
// killing nodes for a chosen time. "make netns" gives each node its own network and disk, and injects faults into
// them. Each of the three sets the build tag of the same name. Only "make endurance" checks how long elections and
// writes take, and it needs an otherwise idle machine.
package e2e
