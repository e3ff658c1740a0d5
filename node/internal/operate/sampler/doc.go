// Package sampler makes a node's observations for package fitness: it measures the scheduler, the disk and the links, and asks witnesses
// about this node and about its suspects. It testifies for other nodes in turn.
//
// Each node sends its reading to a few neighbors and to the leader, and times those requests. The leader answers with its findings.
// Without such an answer, a node judges the readings that it has itself.
package sampler
