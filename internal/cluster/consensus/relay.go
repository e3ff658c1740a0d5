package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// relayBytes is the size of a snapshot chunk, and the size at which a batch of entries ends.
const relayBytes = 256 << 10

// relayOverhead bounds the encoded size of an entry without its data.
const relayOverhead = 64

// A RelayRequest asks for the committed log after a position. It is part of the wire format.
type RelayRequest struct {
	Term  uint64 `msgpack:"t"`
	Index uint64 `msgpack:"i"`
	// Snapshot and Offset continue the transfer of a snapshot.
	Snapshot string `msgpack:"s,omitempty"`
	Offset   int64  `msgpack:"o,omitempty"`
}

// A RelayBatch answers a [RelayRequest] with entries, a snapshot chunk or, as a heartbeat,
// neither. It is part of the wire format.
type RelayBatch struct {
	// Term and Leader are the current term and leader as known to the relaying node.
	Term     uint64         `msgpack:"t"`
	Leader   segue.NodeID   `msgpack:"l"`
	Entries  []RelayEntry   `msgpack:"e,omitempty"`
	Snapshot *RelaySnapshot `msgpack:"s,omitempty"`
}

// Empty reports whether the batch is only a heartbeat.
func (b *RelayBatch) Empty() bool { return len(b.Entries) == 0 && b.Snapshot == nil }

// A RelayEntry is a log entry. Its index follows from its place in the batch.
type RelayEntry struct {
	Term       uint64 `msgpack:"t"`
	Type       uint8  `msgpack:"y"`
	Data       []byte `msgpack:"d,omitempty"`
	Extensions []byte `msgpack:"x,omitempty"`
	AppendedAt int64  `msgpack:"a,omitempty"` // Unix nanoseconds; 0 if unknown
}

// A RelaySnapshot is a chunk of a snapshot, with the metadata of the whole.
type RelaySnapshot struct {
	ID                 string `msgpack:"n"`
	Term               uint64 `msgpack:"t"`
	Index              uint64 `msgpack:"i"`
	Configuration      []byte `msgpack:"c"`
	ConfigurationIndex uint64 `msgpack:"f"`
	Size               int64  `msgpack:"z"`
	Chunk              []byte `msgpack:"d"`
}

// Relay serves a node outside the configuration; see [Raft.Pull]. It sends only committed
// entries, and waits up to hold for the next one.
//
// It returns [segue.ErrRefused] if the leader replicates to that node, and [segue.ErrRetry] if this node is not in
// the configuration or knows no leader. The requester treats every batch as a heartbeat of the leader, so nodes
// that relayed to each other would never notice the leader's death.
func (r *Raft) Relay(ctx context.Context, to segue.NodeID, req *RelayRequest, hold time.Duration) (*RelayBatch, error) {
	timer := time.NewTimer(hold)
	defer timer.Stop()

	for wait := true; ; wait = false {
		committed, leaderChanged := r.fsm.commitSignal.next(), r.leaderSignal.next()

		batch, err := r.relay(to, req)
		if err != nil || !batch.Empty() || !wait {
			return batch, err
		}

		select {
		case <-committed:
		case <-leaderChanged:
		case <-timer.C:
		case <-ctx.Done():
			return nil, fmt.Errorf("relay: %w: %w", segue.ErrRetry, context.Cause(ctx))
		}
	}
}

func (r *Raft) relay(to segue.NodeID, req *RelayRequest) (*RelayBatch, error) {
	progress := r.Progress()
	leader, led := r.Leader()

	switch {
	case r.Configured(to):
		return nil, fmt.Errorf("relay: node %s receives the log from the leader: %w", to, segue.ErrRefused)
	case !led || !r.Configured(r.self):
		return nil, fmt.Errorf("relay: this node does not receive the log from a leader: %w", segue.ErrRetry)
	}

	batch := &RelayBatch{Term: progress.Term, Leader: leader}

	var err error
	if req.Snapshot == "" {
		batch.Entries, err = r.entriesAfter(Position{Term: req.Term, Index: req.Index}, progress.committed())
	}

	if req.Snapshot != "" || errors.Is(err, raft.ErrLogNotFound) {
		batch.Snapshot, err = r.snapshotChunk(req)
	}

	if err != nil {
		return nil, fmt.Errorf("relay: %w", err)
	}

	return batch, nil
}

// committed returns the last index known to be committed. Commit alone is not enough: when Raft loads a snapshot,
// it advances Applied but not Commit.
func (p Progress) committed() uint64 { return max(p.Commit, p.Applied) }

// entriesAfter returns the entries up to commit. It returns [raft.ErrLogNotFound] if the
// requester needs a snapshot: the entries were compacted, or a recovery replaced its history.
func (r *Raft) entriesAfter(after Position, commit uint64) ([]RelayEntry, error) {
	term, err := r.termAt(min(after.Index, commit))

	switch {
	case err != nil:
		return nil, err
	case after.Index > commit && term <= after.Term:
		return nil, nil // the requester is ahead of this node
	case term != after.Term:
		return nil, raft.ErrLogNotFound
	}

	var entries []RelayEntry

	for index, size := after.Index+1, 0; index <= commit && size < relayBytes; index++ {
		var l raft.Log
		if err := r.cfg.Store.logs.GetLog(index, &l); err != nil {
			return nil, fmt.Errorf("read log entry %d: %w", index, err)
		}

		e := RelayEntry{Term: l.Term, Type: uint8(l.Type), Data: l.Data, Extensions: l.Extensions}
		if !l.AppendedAt.IsZero() {
			e.AppendedAt = l.AppendedAt.UnixNano()
		}

		entries = append(entries, e)
		size += relayOverhead + len(l.Data) + len(l.Extensions)
	}

	return entries, nil
}

// termAt returns the term of an entry that is in the log or ends a snapshot.
func (r *Raft) termAt(index uint64) (uint64, error) {
	if index == 0 {
		return 0, nil
	}

	var l raft.Log
	if err := r.cfg.Store.logs.GetLog(index, &l); !errors.Is(err, raft.ErrLogNotFound) {
		return l.Term, err
	}

	snaps, err := r.cfg.Store.snaps.List()
	if err != nil {
		return 0, fmt.Errorf("list snapshots: %w", err)
	}

	for _, s := range snaps {
		if s.Index == index {
			return s.Term, nil
		}
	}

	return 0, fmt.Errorf("log entry %d: %w", index, raft.ErrLogNotFound)
}

// snapshotChunk returns a chunk of the newest snapshot. It fails unless the snapshot is ahead of the requester.
func (r *Raft) snapshotChunk(req *RelayRequest) (*RelaySnapshot, error) {
	snaps, err := r.cfg.Store.snaps.List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}

	switch {
	case len(snaps) == 0, snaps[0].Term < req.Term, snaps[0].Term == req.Term && snaps[0].Index <= req.Index:
		return nil, fmt.Errorf("this node has nothing that follows entry %d of term %d: %w", req.Index, req.Term, segue.ErrRetry)
	case req.Snapshot != "" && req.Snapshot != snaps[0].ID:
		return nil, fmt.Errorf("snapshot %s was replaced: %w", req.Snapshot, segue.ErrRetry)
	case req.Offset < 0 || req.Offset > snaps[0].Size:
		return nil, fmt.Errorf("offset %d is outside snapshot %s: %w", req.Offset, snaps[0].ID, segue.ErrBadRequest)
	}

	meta, body, err := r.cfg.Store.snaps.Open(snaps[0].ID)
	if err != nil {
		return nil, err
	}

	s := &RelaySnapshot{
		ID: meta.ID, Term: meta.Term, Index: meta.Index, Size: meta.Size, Chunk: make([]byte, min(relayBytes, meta.Size-req.Offset)),
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}

	_, err = io.CopyN(io.Discard, body, req.Offset)
	if err == nil {
		_, err = io.ReadFull(body, s.Chunk)
	}

	if err := errors.Join(err, body.Close()); err != nil {
		return nil, fmt.Errorf("read snapshot %s: %w", meta.ID, err)
	}

	return s, nil
}

// Configured reports whether a node is in the configuration that [Raft.Servers] returns.
func (r *Raft) Configured(id segue.NodeID) bool {
	r.fsm.mu.Lock()
	defer r.fsm.mu.Unlock()

	return slices.ContainsFunc(r.fsm.known, func(s Server) bool { return s.ID == id })
}
