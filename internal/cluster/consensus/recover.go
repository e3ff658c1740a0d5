package consensus

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// termLeap is how much a recovery raises the term. It exceeds the number of elections that can have taken place
// since the recovered log's last entry, so no entry in another log has the new term and matches by accident.
const termLeap = 1 << 20

// indexLeap is how much a recovery raises the index. It exceeds the uncommitted tail of any other log, so that the
// recovery's snapshot lies beyond the end of every log. Raft keeps its cached last index when a snapshot replaces
// the log, and if that index were beyond the snapshot, the follower would reject every later entry.
const indexLeap = 1 << 16

// A Position identifies a log entry.
type Position struct{ Term, Index uint64 }

// Covers reports whether a log that ends at p contains every committed entry that a node has
// applied up to q.
func (p Position) Covers(q Position) bool {
	return q.Term < p.Term || (q.Term == p.Term && q.Index <= p.Index)
}

// A Recovery creates a new cluster from one node's log after the permanent loss of a majority
// of voters.
type Recovery struct {
	Servers []Server // the newest configuration in the log
	Last    Position // end of the log; later entries are lost

	store *Store
}

// Exists reports whether dir already contains a store.
func Exists(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, fileName))

	return err == nil
}

// Recover replays into m the whole log of a store that no [Raft] is using, including entries
// that may not be committed. It does not modify the store.
func Recover(s *Store, m Machine, logger *slog.Logger) (*Recovery, error) {
	if s.disk == nil {
		return nil, fmt.Errorf("recover: an in-memory store has nothing to recover: %w", segue.ErrRefused)
	}

	if err := s.take(func(error) {}); err != nil { // no callback is needed: store errors are also returned
		return nil, fmt.Errorf("recover: %w", err)
	}

	return s.recovery(m, logger)
}

func (s *Store) recovery(m Machine, logger *slog.Logger) (*Recovery, error) {
	f := &fsm{machine: m}

	last, err := s.replay(f, logger)
	if err != nil {
		return nil, fmt.Errorf("recover: %w", err)
	}

	r := &Recovery{Last: last, store: s}

	r.Servers, _, err = f.parsed()
	if err != nil {
		return nil, fmt.Errorf("recover: %w", err)
	}

	if len(r.Servers) == 0 {
		return nil, fmt.Errorf("recover: node %s was never part of a cluster: %w", s.Identity().Node, segue.ErrRefused)
	}

	return r, nil
}

// Replay replays into m the whole log of a store that no [Raft] is using yet, including
// entries that may not be committed. It does not modify the store. An in-memory store has no
// entries.
func (s *Store) Replay(m Machine, logger *slog.Logger) error {
	if s.disk == nil {
		return nil
	}

	_, err := s.replay(&fsm{machine: m}, logger)

	return err
}

// replay restores the newest snapshot and applies all entries after it.
func (s *Store) replay(f *fsm, logger *slog.Logger) (Position, error) {
	var last Position

	newest, _, err := s.snaps.newest(logger)
	if err != nil {
		return last, err
	}

	if newest != nil {
		_, r, err := s.snaps.Open(newest.ID)
		if err != nil {
			return last, err
		}

		if err := errors.Join(f.Restore(r), r.Close()); err != nil {
			return last, err
		}

		last = Position{Term: newest.Term, Index: newest.Index}
	}

	end, err := s.logs.LastIndex()
	if err != nil {
		return last, fmt.Errorf("read the log: %w", err)
	}

	for index := last.Index + 1; index <= end; index++ {
		var entry raft.Log
		if err := s.logs.GetLog(index, &entry); err != nil {
			return last, fmt.Errorf("read log entry %d: %w", index, err)
		}

		switch entry.Type {
		case raft.LogCommand:
			f.Apply(&entry)
		case raft.LogConfiguration:
			f.StoreConfiguration(index, raft.DecodeConfiguration(entry.Data))
		case raft.LogNoop, raft.LogBarrier, raft.LogAddPeerDeprecated, raft.LogRemovePeerDeprecated:
		}

		last = Position{Term: entry.Term, Index: index}
	}

	return last, nil
}

// Next returns the index at which the new cluster begins.
func (r *Recovery) Next() uint64 { return r.Last.Index + indexLeap }

// soleVoter returns the configuration with which a recovered cluster begins.
func soleVoter(self segue.NodeID, others []segue.NodeID) raft.Configuration {
	c := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: serverID(self), Address: address(self)}}}

	for _, id := range others {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Nonvoter, ID: serverID(id), Address: address(id)})
	}

	return c
}

// Write atomically replaces the log with a snapshot of that state at the index
// [Recovery.Next], with this node as the only voter. The other nodes become nonvoters, and
// must install the snapshot whatever their own logs hold.
func (r *Recovery) Write(others []segue.NodeID, state io.WriterTo) error {
	s, self := r.store, r.store.Identity().Node
	c := soleVoter(self, others)

	term, err := s.stable.GetUint64([]byte(keyCurrentTerm))
	if err != nil && !errors.Is(err, errNotFound) {
		return fmt.Errorf("recover: %w", err)
	}

	term = max(term, r.Last.Term) + termLeap
	if err := s.stable.SetUint64([]byte(keyCurrentTerm), term); err != nil {
		return fmt.Errorf("recover: %w", err)
	}

	_, names := raft.NewInmemTransport(address(self)) // Create needs a transport, but only to encode addresses

	sink, err := s.snaps.Create(raft.SnapshotVersionMax, r.Next(), term, c, r.Next(), names)
	if err != nil {
		return fmt.Errorf("recover: create a snapshot: %w", err)
	}

	if _, err := state.WriteTo(sink); err != nil {
		return errors.Join(fmt.Errorf("recover: write the snapshot: %w", err), sink.Cancel())
	}

	if err := sink.Close(); err != nil {
		return fmt.Errorf("recover: finish the snapshot: %w", err)
	}

	if err := s.logs.DeleteRange(0, r.Last.Index); err != nil {
		return fmt.Errorf("recover: drop the old log: %w", err)
	}

	return nil
}
