package consensus

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// A Fetch sends a request to the [Raft.Relay] of one other node.
type Fetch func(ctx context.Context, req *RelayRequest) (*RelayBatch, error)

// Pull fetches one batch or snapshot and passes it to this node's Raft as if the leader
// had sent it. The result is an ordinary Raft log, so the node can enter the configuration
// at any time. Pull reports whether it received more than a heartbeat. Calls must not overlap.
func (r *Raft) Pull(ctx context.Context, fetch Fetch) (advanced bool, err error) {
	pushes := r.pushes.Load()
	req := &RelayRequest{Index: r.Progress().committed()}

	req.Term, err = r.termAt(req.Index)
	if err != nil {
		return false, fmt.Errorf("pull: %w", err)
	}

	batch, err := fetch(ctx, req)
	if err != nil {
		return false, err
	}

	// Raft rejects a request from an older term, so use this node's term if the relaying node's is behind. That is
	// safe, because only committed entries are relayed, and they are valid in every later term.
	term := max(batch.Term, r.Term())
	header := raft.RPCHeader{ProtocolVersion: protocolVersion, ID: []byte(serverID(batch.Leader)), Addr: []byte(address(batch.Leader))}

	var rpc raft.RPC

	if s := batch.Snapshot; s == nil {
		rpc.Command = appendRequest(header, term, req.Index, batch.Entries)
	} else {
		image, err := fetchSnapshot(ctx, fetch, req, s)
		if err != nil {
			return false, err
		}

		rpc.Reader, rpc.Command = bytes.NewReader(image), &raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: term, Size: s.Size,
			LastLogTerm: s.Term, LastLogIndex: s.Index, Configuration: s.Configuration, ConfigurationIndex: s.ConfigurationIndex,
		}
	}

	if err := r.inject(ctx, rpc, pushes); err != nil {
		return false, fmt.Errorf("pull: %w", err)
	}

	return !batch.Empty(), nil
}

// appendRequest builds the AppendEntries request for relayed entries that follow the index after. It leaves
// PrevLogEntry zero, which skips Raft's check of the preceding entry, because the relaying node has made that
// check. The request commits only up to its own last entry, because later local entries may differ from the
// leader's.
func appendRequest(header raft.RPCHeader, term, after uint64, entries []RelayEntry) *raft.AppendEntriesRequest {
	req := &raft.AppendEntriesRequest{RPCHeader: header, Term: term}

	for _, e := range entries {
		after++

		l := &raft.Log{Index: after, Term: e.Term, Type: raft.LogType(e.Type), Data: e.Data, Extensions: e.Extensions}
		if e.AppendedAt != 0 {
			l.AppendedAt = time.Unix(0, e.AppendedAt)
		}

		req.Entries, req.LeaderCommitIndex = append(req.Entries, l), after
	}

	return req
}

// fetchSnapshot returns the whole snapshot of which first is the first chunk.
func fetchSnapshot(ctx context.Context, fetch Fetch, req *RelayRequest, first *RelaySnapshot) ([]byte, error) {
	image := first.Chunk

	for int64(len(image)) < first.Size {
		batch, err := fetch(ctx, &RelayRequest{Term: req.Term, Index: req.Index, Snapshot: first.ID, Offset: int64(len(image))})
		if err != nil {
			return nil, err
		}

		if batch.Snapshot == nil || len(batch.Snapshot.Chunk) == 0 {
			return nil, fmt.Errorf("pull: snapshot %s ends after %d of %d bytes: %w", first.ID, len(image), first.Size, segue.ErrRetry)
		}

		image = append(image, batch.Snapshot.Chunk...)
	}

	return image, nil
}

// An injection is a pulled request on its way to Raft.
type injection struct {
	rpc    raft.RPC
	pushes uint64 // number of requests received from peers when the pull began; see Raft.forward
}

// inject passes a pulled request to Raft and waits for the result.
func (r *Raft) inject(ctx context.Context, rpc raft.RPC, pushes uint64) error {
	done := make(chan raft.RPCResponse, 1)
	rpc.RespChan = done

	var out raft.RPCResponse

	select {
	case r.pulled <- injection{rpc, pushes}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	select {
	case out = <-done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	accepted := false

	switch resp := out.Response.(type) {
	case *raft.AppendEntriesResponse:
		accepted = resp.Success
	case *raft.InstallSnapshotResponse:
		accepted = resp.Success
	}

	if out.Error == nil && !accepted {
		return fmt.Errorf("the local log did not accept the entries: %w", segue.ErrRetry)
	}

	return out.Error
}
