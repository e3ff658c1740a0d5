// Package swarm simulates all features together, with production nodes in simulated time. Each
// seed draws a subset of features, operations, faults and operator mistakes, and checks that:
//
//   - no acknowledged write, message or timer is lost or applied twice;
//   - state is missing or outdated only if the cluster reports a loss, and only where the manual allows one;
//   - with the default protection, which most seeds have, only the destruction of all copies allows one;
//   - a release that has failed the gate "answers" (a comparison of behavior) serves nothing, and no
//     correct release fails it;
//   - with automatic rollouts, an unapproved release neither runs nor turns ready, and an approved one serves in the end;
//   - the cluster's own backups are complete, outlast kills and replacements, and restore exactly the selected processes;
//   - no move puts both copies of a shard on one host or in one zone while another has room;
//   - a healthy cluster serves everything, and a node that exits cleanly no longer needs its disk;
//   - service returns without an operator once faults have healed and mistakes are undone.
//
// TestReach instead enumerates the paths by which state enters service on a node, and takes each with a process in each
// condition, such as quarantined or passive; see "make reach".
//
// TestSickMachine runs the defaults, or async durability, while one host or zone misbehaves in any way. It excuses no loss, and has no
// operator; see "make sick".
//
// TestApplications runs generated programs whose handlers fail, panic or overflow, and compares them with a model in which each turn
// is a transaction; see "make applications". Some seeds of the combined simulation run such programs too.
//
// The package contains only tests. "make scenarios" runs a few seeds, and "make swarm" more.
package swarm
