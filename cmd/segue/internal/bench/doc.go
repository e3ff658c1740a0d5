// Package bench implements "segue bench", which measures the figures in docs/performance.md: the cost of deploys,
// calls, protected writes and idle processes. Each run also measures the machine, because results depend on the
// hardware and on its current load.
//
// Local calls and idle processes are measured with nodes in this program. For everything
// else the nodes are separate processes with default settings, called over loopback with TLS.
//
// For comparison, Redis and Erlang/OTP can do the same work in the same run ([Config.Peers]).
//
// The main workload of [Handoff] is a shopping cart: a state with a map and nested lists, which the next release
// converts. [Config.Only] selects which of the handoff measurements run.
//
// # Guarantees
//
//   - A call that fails, or a process that does not move, ends the benchmark with
//     an error.
//   - Every [Figure] states its unit, its number of samples and what was sampled.
//     A figure that was not measured is omitted from the report.
//
// # Limitations
//
// The nodes, the load generator and the measuring code share the CPUs of one machine.
package bench
