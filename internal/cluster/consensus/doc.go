// Package consensus is the cluster's replicated log; services should not import it. It wraps hashicorp/raft and
// provides the store for the log, the votes and the node's identity.
//
// First open a [Store], on disk with [OpenStore] or in memory with [MemoryStore]. It holds the
// node's ID, which is generated with the log and never used with another one. [New] takes the
// store, a [Machine] and a transport, and starts nothing. [Raft.Run] owns all goroutines and
// returns after they have exited.
//
// Raft identifies nodes by ID only. Config.Dial looks up the peer's address for every
// connection, so a node can change its address without a configuration change.
//
// A node outside the configuration can still follow the log: its [Raft.Pull] fetches committed
// entries from the [Raft.Relay] of any server.
//
// # Outcomes
//
// [Raft.Propose], [Raft.Barrier] and configuration changes have three outcomes:
//
//   - Success: the error is nil. The entry is committed, and this node has applied it and all
//     earlier ones.
//   - Unknown: the error matches [segue.ErrOutcomeUnknown]. The entry may be committed now,
//     later or never. Read the state before acting, and make commands idempotent.
//   - Refused: any other error. Nothing was written. It matches [segue.ErrNoLeader] or
//     [segue.ErrRetry] if a retry can succeed, possibly on the node in [NotLeaderError], and
//     otherwise [segue.ErrRefused], [segue.ErrBadRequest] or [segue.ErrTooLarge].
//
// Calls return when ctx is done. A ctx without a deadline gets [DefaultWait].
//
// # Disk failures
//
// A leader with a hung disk would keep its role forever, because heartbeats need no disk. A
// failed write must not be retried, because the kernel may have dropped the pages. The store
// therefore fails permanently at the first write or fsync error ([ErrDisk]), at an operation
// that exceeds [LongStallLimit] ([ErrStalled]), and at a checksum mismatch ([ErrDamaged]). It
// then calls Config.OnFatal once and rejects all further operations, and Run returns the same
// error. The program should exit with a distinct code for each; the cluster continues without
// it. A stall is not fatal while Config.HoldsState returns true.
//
// A leader that waits for its disk for a second makes another voter start an election, provided that a
// quorum of the others has disks that are four times as fast. Otherwise it keeps leading.
//
// A full disk is not a failure. The log has preallocated space and rejects entries when that
// is exhausted. The node then gives up leadership, and catches up when space is available.
//
// Lack of space is still fatal for two kinds of entries, because Raft continues as if they had been stored: a
// leader's configuration change, and the first entry after a truncation. The last MiB of the preallocated space is
// reserved for those entries, votes and truncations. On copy-on-write file systems such as btrfs and ZFS, writes
// can fail even within preallocated space.
//
// # Adjustments to hashicorp/raft
//
//   - Followers are notified of a commit after 2 ms, and CommitTimeout is 500 ms. Handoffs wait
//     for commits, but frequent empty messages would dominate the CPU use of an idle cluster.
//   - A send error is withheld until the follower is reachable again, which is probed every
//     200 ms. The library would back off for up to 10 s.
//   - One RPC is in flight at a time. Pipelining can wedge a follower after a storage error.
//   - A new term is written with the next vote or entry, and a candidate writes its vote while it asks for the others.
//     An election lasts for as long as those writes do.
//   - A leader or candidate handles another leader's heartbeat on Raft's main loop.
//   - A candidate with a newer log gets a vote even from a node that has missed its promotion.
//   - ShutdownOnRemove is off, because a removed leader must keep answering.
//
// # Guarantees
//
// A successful proposal survives the crash of any minority of the voters. A vote is written atomically. Entries
// are verified when the store is opened and on every read; a damaged entry is an error and is never skipped. A
// directory without a readable identity never runs under its old ID, and that of a node that has left for good
// ([Store.Retire]) cannot be reopened. Only one process can use a directory at a time. No goroutine outlives Run,
// unless the disk or the state machine hangs.
//
// # Limitations
//
// [Raft.IsLeader] and [Raft.Leader] may be stale; only a successful Barrier or Propose proves leadership, and only
// at that moment. The store cannot detect that its directory was replaced with an older copy, but the cluster can,
// from the incarnation in [Identity] and from [Raft.Timeline]. A node with an in-memory store is permanently gone
// when its process exits.
// The handling of disk failures does not cover snapshots: a failed snapshot is logged and retried while the log
// keeps growing. Raft does not authenticate peers, so Config.Dial and Config.Listener must return only connections
// to verified nodes of the same cluster.
package consensus
