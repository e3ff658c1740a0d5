package consensus

import (
	"encoding/binary"

	"github.com/hashicorp/raft"
)

// ballots is the stable store of a running Raft. It defers two kinds of writes, so that an election waits for one
// write instead of four in sequence, and a heartbeat waits for none.
//
// A new term is written with the next vote or change of the log, or before a snapshot. Until then the node has promised
// and acknowledged nothing in that term, so forgetting it in a crash is like never having received the message.
//
// A candidate's vote for itself is written while it asks the other voters. [campaigner] withholds their votes until then.
type ballots struct {
	*disk

	self raft.ServerAddress
}

// SetUint64 never fails for the term, because Raft would panic.
func (b ballots) SetUint64(key []byte, n uint64) error {
	if string(key) != keyCurrentTerm {
		return b.disk.SetUint64(key, n)
	}

	b.deferred.set(pair{keyCurrentTerm, binary.BigEndian.AppendUint64(nil, n)})

	return nil
}

// Set returns once a vote for another node is on disk.
func (b ballots) Set(key, value []byte) error {
	if string(key) != keyVoteFor || raft.ServerAddress(value) != b.self {
		return b.disk.Set(key, value)
	}

	b.deferred.set(b.withVoteTerm(key, value)...)
	b.voted.broadcast()

	return b.check()
}

// writeOwnVote returns once this node's vote in a term, or a later vote, is on disk. It first waits for Raft to cast
// the vote, which may happen just after it has asked another voter, or never if this node is no voter by its own log.
func (s *Store) writeOwnVote(term uint64, stopped <-chan struct{}) error {
	for d := s.disk; d != nil; {
		cast := d.voted.next()

		voted, err := d.GetUint64([]byte(keyVoteTerm))
		if err := ignoreNotFound(err); err != nil {
			return err
		}

		if voted >= term {
			return d.flush(keyVoteTerm, 0)
		}

		select {
		case <-cast:
		case <-d.failed:
		case <-stopped:
			return errCut
		}
	}

	return nil
}

// ownVotePending reports whether this node has cast a vote for itself that is not on disk yet.
func (s *Store) ownVotePending() bool {
	if s.disk == nil {
		return false
	}

	_, pending := s.disk.deferred.get(keyVoteTerm)

	return pending
}

// raftSnapshots returns the snapshot store for a running Raft.
func (s *Store) raftSnapshots() raft.SnapshotStore {
	if s.disk == nil {
		return s.snaps
	}

	return termFirst{s.snaps, s.disk}
}

// termFirst orders snapshots after the term that [ballots] has deferred.
type termFirst struct {
	snapshots

	disk *disk
}

// Create writes the current term, so that no snapshot is newer than the stored term, and starts a snapshot.
func (s termFirst) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	if err := s.disk.flush(keyCurrentTerm, 0); err != nil {
		return nil, err
	}

	return s.snapshots.Create(version, index, term, c, configIndex, trans)
}
