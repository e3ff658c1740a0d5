package consensus

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A resettableLog is the log of a running Raft, with a way to correct Raft's cached last position.
//
// When Raft installs a snapshot, it deletes the log but keeps that position. If the log had uncommitted entries
// beyond the snapshot, Raft tries to compare each new entry with the deleted entry at the same index, fails to
// read it, and rejects the request. In elections, it also compares candidates' logs with the stale position.
//
// Only an append changes the position. [recipient.resetLastPosition] therefore has Raft append a dummy entry, the
// marker, at the snapshot's position. GetLog feigns a conflicting entry at that index, so that Raft replaces it
// with the marker and updates the position. StoreLogs then discards the marker.
type resettableLog struct {
	raft.LogStore

	marker atomic.Pointer[raft.Log] // nil except during a reset
}

var _ raft.MonotonicLogStore = (*resettableLog)(nil)

// IsMonotonic tells Raft that the log has no gaps.
func (*resettableLog) IsMonotonic() bool { return true }

// GetLog returns an entry of term 0, which conflicts with every other, at the marker's index.
func (l *resettableLog) GetLog(index uint64, entry *raft.Log) error {
	if m := l.marker.Load(); m != nil && m.Index == index {
		*entry = raft.Log{Index: index, Type: raft.LogNoop}

		return nil
	}

	return l.LogStore.GetLog(index, entry)
}

// StoreLogs appends entries, except for the marker.
func (l *resettableLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 1 && entries[0] == l.marker.Load() {
		return nil
	}

	return l.LogStore.StoreLogs(entries)
}

// resetLastPosition makes Raft forget a tail that a snapshot has deleted. It acts in the name of
// the leader of term, and has no effect if that term is over.
func (to recipient) resetLastPosition(leader raft.RPCHeader, term uint64) {
	stored, err := to.log.LastIndex()
	if err != nil || stored != 0 {
		return
	}

	last, snapshot := to.positions()
	if last.Index < snapshot.Index || last == snapshot {
		return
	}

	marker := &raft.Log{Index: snapshot.Index, Term: snapshot.Term, Type: raft.LogNoop}

	to.log.marker.Store(marker)
	defer to.log.marker.Store(nil)

	to.call(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: leader, Term: term, Entries: []*raft.Log{marker}}})
}
