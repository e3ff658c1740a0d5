// Package voters chooses the Raft voters; services should not import it. It is a pure function from the
// configuration, the ownership table and the verdicts of package fitness to the next single change.
//
// Every member needs the log, because it routes by its own copy of the table. Only the voters and the best
// candidates, at most [Standbys], are in the Raft configuration. A leaving voter
// is replaced, preferably by a node that will stay.
//
//   - A standby is added as a nonvoter, and promoted only after it has followed the leader for
//     some time.
//   - A leaving voter is replaced and then removed. If no replacement is ready within
//     [Config.Patience], it is removed anyway.
//   - A voter that cannot return, because it has left or is fenced without a log on disk, is
//     removed immediately. That never lowers fault tolerance, whereas promoting first could
//     make the quorum depend on the new voter.
//   - A fenced voter with a log on disk may return. It stays until a replacement is promoted,
//     or until the quorum would need a leaving voter.
//   - A leaving leader transfers leadership to a remaining voter that has caught up, which
//     then removes it. A leader never removes itself.
//   - The number of voters settles at an odd number, because an even one tolerates no more
//     failures. A surplus voter that is still a member is removed and added again as a
//     nonvoter, so absence from the configuration does not end membership.
//   - Keepers are preferred to hosts, which are replaced with each release. When all nodes are
//     following, a keeper takes over a host's vote.
//   - A release is provisional while it is on trial, and after it was rolled back or undone. Its
//     nodes get a vote only if no other node can take it, and pass it to the fallback release as
//     soon as that has a nonvoter. The voters never grow into a provisional majority.
//   - No machine or zone gets a majority of the votes while a node elsewhere can vote. That precedes the
//     preference for keepers, and for the fallback release while that keeps its majority.
//   - If exactly half of an even number of voters stop responding, the leader removes one of
//     them before its lease expires, which lowers the quorum by one. It does not if its own half
//     shares more, such as a machine. Leadership leaves such a half before a promotion creates it.
//
// A node asks to leave, and is replaced as a voter, only after it has handed off its shards. A
// new node that crashes while shards move therefore does not affect Raft.
//
// # Guarantees
//
// Equal views yield equal actions, and only one change is in progress at a time. No removal leaves fewer
// responding voters than the new quorum. The quorum depends on a newly promoted voter in only two cases, each
// until the next change: when one voter becomes two, and when a dead voter that may return is replaced while the
// quorum needs all other voters. Without further failures, the number of voters reaches the target, or the largest
// possible odd number.
//
// # Limitations
//
// With two voters, the leader's death stops the cluster until it returns, because it cannot be distinguished from
// a partition.
//
// If a voter is replaced by a node on its own machine, that machine holds two of four votes. Its loss ends the quorum if it happens
// while the promotion is being committed, because Raft allows no further change until then. [Action.Prompt] keeps that time short.
//
// The number of voters is not lowered to keep a provisional release in the minority, because a sole voter
// tolerates no failure. Once too few other nodes are left for a majority, the quorum depends on that release.
package voters
