// Package succession decides what becomes of the shards of an absent owner. It is pure: the leader
// collects [Evidence], and proposes the commands that [Decide] returns.
//
// A shard never restarts empty while a copy of it may return. If it was in use, it never restarts
// empty without a loss record.
package succession
