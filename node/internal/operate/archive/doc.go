// Package archive takes the cluster's own backups, and keeps them in a directory of each node.
//
// One node writes a backup with package backup, and records the outcome in a note. That makes all nodes list each other's files, and
// apply the same pure rules to that [survey]: which backups have expired, and which node fetches a copy. Two nodes of each release
// hold each backup, so it outlasts the loss of a node, a rollback, and the stop of the old release.
//
// A stalled directory holds up nothing else, since no caller waits for a file operation after its context has ended.
package archive
