// Package demo implements "segue demo" and is not meant to be imported by services. It runs the donation example
// as a cluster of OS processes on this machine, moves it between releases under traffic, and checks from outside
// that nothing was lost. The nodes protect their state with the default settings.
//
// [Run] starts nodes of release 1.0.0 and creates campaigns, the example's processes. It starts nodes of another
// release beside them, takes over their automatic rollout, undoes it, and rolls out again, while requests come
// in at a steady rate through the gateways of all nodes. Then the old nodes are stopped, all at once. At the end
// every campaign is read and compared with the writes that were acknowledged to its clients.
//
// # Guarantees
//
//   - Results in a [Report] are measured at the clients. Only the pauses and the counts
//     of each rollout come from the nodes, through its ledger.
//   - When Run returns, it leaves no child process and no file behind, except for
//     [Config.KeepLogs]. If this program is killed, its child processes are killed too.
//   - Every wait has a deadline.
//
// # Limitations
//
// Nodes and clients share one machine and its clock, so the results say little about a cluster of several
// machines.
package demo
