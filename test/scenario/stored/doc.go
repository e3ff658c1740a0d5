// Package stored tests that the current code reads, without loss, the files written by released versions of Segue:
// an embedded store after a kill, a checkpoint and a backup. From 0.4.0 on, a second file of each type holds streams,
// members and both sides of a major version. From 0.5.0 on, there is also the retained copy of a fenced node. From 0.6.0 on,
// there are the directories of a mirrored cluster, with saved mirrors, positions and timelines. The package contains only tests.
//
// The directory testdata/COMMIT has the files of one released commit, from 0.3.0 on, and they never
// change. They were written by these tests, compiled with that commit:
//
//	test/scenario/stored/write.sh COMMIT
//
// For earlier releases, see test/process/redeploy and the golden files of each format.
package stored
