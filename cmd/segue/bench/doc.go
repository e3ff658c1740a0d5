// Package bench implements "segue bench" and is not meant to be imported by services. It measures the cost of
// calls, handoffs, membership changes and idle processes. Each run also measures the machine, because results
// depend on the hardware and on its current load.
//
// Local calls and idle processes are measured with nodes in this program. For everything
// else the nodes are separate processes with default settings, called over loopback with TLS.
//
// Other systems can move the same amount of data in the same run ([Config.Peers]). The Goals of a [Report] compare
// the results with their targets.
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
// # Limitations
//
// The nodes, the load generator and the measuring code share the CPUs of one machine.
package bench
