// Package bench measures what Segue takes: calls, handoffs, membership, and
// nothing at all. Each run measures the machine too, in the same minute, because
// what a call or a move costs means little beside another machine, or the same
// one when it is busy.
//
// Local calls and idle processes are measured with nodes in this program. For everything
// else the nodes are separate processes with default settings, called over loopback with TLS.
//
// Other systems can move as many bytes in the same run ([Config.Peers]), and
// what was to be reached is judged (the Goals of a [Report]).
//
// The main workload of [Handoff] is a state with a map and nested lists that the next
// release converts. [Config.Only] selects parts of it.
//
// # Guarantees
//
//   - A call that fails, or a process that does not move, ends the benchmark with
//     an error.
//   - Every [Figure] says its unit, how many measurements are behind it and what
//     they are of. What was not measured is not there.
//
// # Not promised
//
// All nodes, the load and the measuring share the CPUs of one machine.
package bench
