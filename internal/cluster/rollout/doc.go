// Package rollout decides a rollout's next step; services should not import it. It determines which shards belong
// on which release, whether a stage is complete, and how the rollout ends. It writes only assignments and phases;
// handoffs follow from them. Start, Pause, Resume, Abort, Undo and Supersede turn an operator's requests into
// commands.
//
// A rollout completes when every shard is on its release or held. It rolls back if an operator
// aborts it, or automatically if its release has no nodes and no shards left. Only a rollback
// can fail: if the source release has no node, or if shards are held on the target release.
//
// An operator can choose shards that the first stage moves before any others, or restrict that stage to them. The
// choice is stored in the note notes.FirstStage.
//
// If the releases have different messages, the note notes.Order may move shards and clients one after the other, and the note
// notes.Needed moves shards ahead of their stage.
//
// A rollout can wait between stages, for a duration or until an operator resumes it. An
// operator can also pause it at any time. Shards that are already assigned then still move,
// and mirrors remain.
//
// Every function is pure. Step uses only the current table, so nodes that join, drain or die
// need no special rules:
//
//   - A node that joins gets its share of later assignments.
//   - Shards that a drain is moving are skipped until they arrive. A drain stays within its
//     release if it can; see [placement.Drain].
//   - Shards of a dead owner wait for their successor.
//   - While the release has no node that can take shards, the rollout waits. Once the release
//     owns nothing, the rollout rolls back if the source release has a host, and otherwise
//     keeps waiting.
//
// A shard that cannot move is held by its owner. If the hold predates the rollout or its rollback, the move is
// tried once more, as part of a stage's share; after a newer hold it is not. A second rollout to the same release
// therefore retries the shards that the first left behind.
//
// # Guarantees
//
// Equal tables yield equal commands. The table accepts each of them, and applying them changes
// it. No shard is assigned to a fenced or draining node, or to a keeper. Only needed shards exceed
// a stage's share. Shards are taken from their owners and spread over the hosts evenly, as far as
// [placement.Route] allows, which may move a shard within its release first. Without
// further failures, a rollout ends in a bounded number of steps. An aborted one leaves only
// held shards on its release, and ends as failed if there are any.
//
// # Limitations
//
// A rollout has no deadline: it waits for a handoff as long as that takes, and stays paused
// until an operator acts. Package gate evaluates a release's health, and Judge acts on the
// result.
package rollout
