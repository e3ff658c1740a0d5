// Package stored tests that the current code reads, without loss, the files written by every released version of Segue.
// It contains only tests. The directory testdata/COMMIT has the files of one entry of .ci/released, and they never change.
// Each archive holds whole data directories, including the Raft log.
//
//	File                    Since  Content
//	cluster-checkpoint.zip  0.1.0  three stopped nodes at command level 1, with zoned times and a state in pieces
//	rollout-paused.zip      0.1.0  a rollout that holds at its first stage
//	rollout-baking.zip      0.1.0  a rollout in its bake period, in a Raft snapshot
//	locks.zip               0.1.0  the donation example's state.lock files and state fixtures
//	cluster-store.zip       0.2.0  three killed nodes with embedded stores, and a Raft snapshot at level 1
//	rollout-automatic.zip   0.2.0  two nodes that were killed between the stages of an automatic rollout
//	postgres.zip            0.2.0  three killed nodes and the dump of their database; opened with the build tag postgres
//	store.zip               0.2.0  one killed node with pending work, whose last write is only in the store's log
//	checkpoint.zip          0.2.0  one stopped node with that work
//	backup.segue            0.2.0  a backup with that work
//	major-*                 0.4.0  streams, members and both sides of a major version
//	retained.zip            0.5.0  the retained copy of a fenced node
//	mirrored-*              0.6.0  saved mirrors, positions and timelines
//	kept-backups.zip        0.7.0  the cluster's own backup from before a rollout
//
// Only 0.1.0 has gate-password.zip, a log with a password in clear text.
//
// After a release, this writes its files by running these tests in the sources of its commit:
//
//	test/scenario/stored/write.sh COMMIT
//
// The files of releases before 0.7.0 were written in the same way, without the tests that a release could not compile.
// Segue 0.1.0 and 0.2.0 had no package testcluster, so that of 0.3.0 was copied into their sources. Segue 0.2.0 had no
// retry policies, so a timer stands in for its retried message, and a panic causes its dead letter.
package stored
