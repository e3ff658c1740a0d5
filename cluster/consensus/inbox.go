package consensus

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// forward passes peers' requests and pulled ones to Raft, one at a time, until stopped is closed.
// A pull that overlaps a request from a peer is dropped: the leader replicates to this node.
func (r *Raft) forward(node *raft.Raft, requests <-chan raft.RPC, stopped <-chan struct{}) {
	to := recipient{node: node, inbox: r.inbox, stopped: stopped}

	for {
		var rpc raft.RPC

		select {
		case rpc = <-requests:
			r.pushes.Add(1)
		case in := <-r.pulled:
			if rpc = in.rpc; in.pushes != r.pushes.Load() {
				rpc.Respond(nil, fmt.Errorf("the leader replicates to this node: %w", segue.ErrRefused))

				continue
			}
		case <-stopped:
			return
		}

		out := to.deliver(rpc)
		if errors.Is(out.Error, raft.ErrRaftShutdown) {
			return // without a response, because Raft may still be reading from the connection
		}

		rpc.Respond(out.Response, out.Error)
	}
}

// A recipient makes replication to this node idempotent.
//
// Raft rejects entries whose predecessor is only in a snapshot, unless that ends the log. The
// leader then sends its snapshot, for which Raft deletes the whole log but keeps its last index.
// From there on it rejects every entry, and the leader repeats both steps without a pause. One
// lost response after a snapshot starts this, as does a pull between two requests of the leader.
type recipient struct {
	node    *raft.Raft
	inbox   chan<- raft.RPC
	stopped <-chan struct{}
}

func (to recipient) deliver(rpc raft.RPC) raft.RPCResponse {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return to.appendEntries(req)
	case *raft.InstallSnapshotRequest:
		if to.holds(req) {
			_, err := io.Copy(io.Discard, rpc.Reader)

			return raft.RPCResponse{Response: &raft.InstallSnapshotResponse{Term: req.Term, Success: err == nil}, Error: err}
		}
	}

	return to.call(rpc)
}

// holds reports whether this node has every entry that a snapshot covers, and commits them if so.
func (to recipient) holds(s *raft.InstallSnapshotRequest) bool {
	return appended(to.appendEntries(&raft.AppendEntriesRequest{
		RPCHeader: s.RPCHeader, Term: s.Term, PrevLogEntry: s.LastLogIndex, PrevLogTerm: s.LastLogTerm, LeaderCommitIndex: s.LastLogIndex,
	}))
}

func (to recipient) appendEntries(req *raft.AppendEntriesRequest) raft.RPCResponse {
	out := to.call(raft.RPC{Command: req})
	if out.Error != nil || appended(out) {
		return out
	}

	if rest, ok := afterSnapshot(req, to.lastSnapshot()); ok {
		return to.call(raft.RPC{Command: rest})
	}

	return out
}

func appended(out raft.RPCResponse) bool {
	resp, ok := out.Response.(*raft.AppendEntriesResponse)

	return ok && resp.Success
}

// afterSnapshot returns the part of a request that follows a snapshot, if the request begins
// within it. A snapshot is committed, so it matches the leader's log. The exception is a log that
// a recovery has replaced, which has later terms.
func afterSnapshot(req *raft.AppendEntriesRequest, snapshot Position) (*raft.AppendEntriesRequest, bool) {
	end := Position{Term: req.PrevLogTerm, Index: req.PrevLogEntry} // of the part within the snapshot
	rest := *req
	rest.PrevLogEntry, rest.PrevLogTerm = 0, 0

	for len(rest.Entries) > 0 && rest.Entries[0].Index <= snapshot.Index {
		end, rest.Entries = Position{Term: rest.Entries[0].Term, Index: rest.Entries[0].Index}, rest.Entries[1:]
	}

	verified := end.Index // the log may have a divergent tail, which must not be committed
	if n := len(rest.Entries); n > 0 {
		verified = rest.Entries[n-1].Index
	}

	rest.LeaderCommitIndex = min(rest.LeaderCommitIndex, verified)

	if len(rest.Entries) > 0 || end.Index == snapshot.Index {
		return &rest, end == snapshot
	}

	return &rest, end.Index < snapshot.Index && end.Term <= snapshot.Term
}

// lastSnapshot returns the snapshot that Raft builds on, which need not be the newest one stored.
func (to recipient) lastSnapshot() Position {
	stats := to.node.Stats()
	term, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	index, _ := strconv.ParseUint(stats["last_snapshot_index"], 10, 64)

	return Position{Term: term, Index: index}
}

// call passes one request to Raft and waits for the response.
func (to recipient) call(rpc raft.RPC) raft.RPCResponse {
	done := make(chan raft.RPCResponse, 1)
	rpc.RespChan = done

	select {
	case to.inbox <- rpc:
	case <-to.stopped:
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}

	select {
	case out := <-done:
		return out
	case <-to.stopped:
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}
