package consensus

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// forward passes requests to Raft, one at a time, until stopped is closed. They come from peers, or from
// [Raft.Pull] while this node is an observer. A pulled request is dropped if a peer's request arrived during the
// pull, because that means that the leader now replicates to this node directly.
func (r *Raft) forward(node *raft.Raft, log *resettableLog, requests <-chan raft.RPC, stopped <-chan struct{}) {
	to := recipient{node: node, log: log, inbox: r.inbox, stopped: stopped}

	for {
		var rpc raft.RPC

		select {
		case rpc = <-requests:
			r.pushes.Add(1)
			r.noticeHandover(rpc)
		case in := <-r.pulled:
			rpc = in.rpc
			if in.pushes != r.pushes.Load() {
				rpc.Respond(nil, fmt.Errorf("the leader replicates to this node: %w", segue.ErrRefused))

				continue
			}
		case <-stopped:
			return
		}

		out := r.deliverShielded(to, rpc)
		if errors.Is(out.Error, raft.ErrRaftShutdown) {
			return // without a response, because Raft may still be reading from the connection
		}

		rpc.Respond(out.Response, out.Error)
	}
}

// A recipient makes replication to this node idempotent.
//
// Raft rejects an AppendEntries request whose preceding entry this node has only in a snapshot, unless that is the
// node's very last entry. The leader then sends its snapshot, for which Raft deletes the whole log, including
// acknowledged entries. This happens when the leader sends entries that this node already has: because the
// response to the first request after a snapshot was lost, or because this node has pulled them meanwhile.
type recipient struct {
	node    *raft.Raft
	log     *resettableLog
	inbox   chan<- raft.RPC
	stopped <-chan struct{}
}

func (to recipient) deliver(rpc raft.RPC) raft.RPCResponse {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return to.appendEntries(req)
	case *raft.InstallSnapshotRequest:
		return to.installSnapshot(req, rpc.Reader)
	case *raft.RequestPreVoteRequest:
		to.admitCandidate(&req.RPCHeader, Position{Term: req.LastLogTerm, Index: req.LastLogIndex})
	case *raft.RequestVoteRequest:
		to.admitCandidate(&req.RPCHeader, Position{Term: req.LastLogTerm, Index: req.LastLogIndex})
	}

	return to.call(rpc)
}

// admitCandidate lets a candidate with a newer log pass Raft's check that it is a voter: this node may have missed its promotion.
// If the leader is then lost, the only nodes with a complete log could never be elected. Raft uses the ID for that check alone, and
// records a vote by the candidate's address.
func (to recipient) admitCandidate(h *raft.RPCHeader, log Position) {
	voters := votersOf(to.node)
	known := slices.ContainsFunc(voters, func(s raft.Server) bool { return s.ID == raft.ServerID(h.ID) })

	if last, snapshot := to.positions(); len(voters) > 0 && !known && !last.Covers(log) && !snapshot.Covers(log) {
		h.ID = []byte(voters[0].ID)
	}
}

func (to recipient) installSnapshot(req *raft.InstallSnapshotRequest, image io.Reader) raft.RPCResponse {
	if to.holds(req) {
		_, err := io.Copy(io.Discard, image)

		return raft.RPCResponse{Response: &raft.InstallSnapshotResponse{Term: req.Term, Success: err == nil}, Error: err}
	}

	out := to.call(raft.RPC{Command: req, Reader: image})
	if out.Error == nil {
		to.resetLastPosition(req.RPCHeader, req.Term)
	}

	return out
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

	// The rejection may come from Raft's cached position of a log that a snapshot has deleted. installSnapshot
	// resets that position, but without effect if the term changed during the installation.
	to.resetLastPosition(req.RPCHeader, req.Term)

	_, snapshot := to.positions()
	if rest, ok := afterSnapshot(req, snapshot); ok {
		return to.call(raft.RPC{Command: rest})
	}

	return out
}

func appended(out raft.RPCResponse) bool {
	resp, ok := out.Response.(*raft.AppendEntriesResponse)

	return ok && resp.Success
}

// afterSnapshot returns the part of a request that follows a snapshot, and reports whether the request begins
// within the snapshot and agrees with it. A snapshot holds only committed entries, so it normally matches the
// leader's log. The terms are still compared, because a recovery from quorum loss replaces that log with one of
// later terms.
func afterSnapshot(req *raft.AppendEntriesRequest, snapshot Position) (*raft.AppendEntriesRequest, bool) {
	end := Position{Term: req.PrevLogTerm, Index: req.PrevLogEntry} // last position of req within the snapshot
	rest := *req
	rest.PrevLogEntry, rest.PrevLogTerm = 0, 0

	for len(rest.Entries) > 0 && rest.Entries[0].Index <= snapshot.Index {
		end, rest.Entries = Position{Term: rest.Entries[0].Term, Index: rest.Entries[0].Index}, rest.Entries[1:]
	}

	verified := end.Index // local entries beyond the request may differ from the leader's, so do not commit them
	if n := len(rest.Entries); n > 0 {
		verified = rest.Entries[n-1].Index
	}

	rest.LeaderCommitIndex = min(rest.LeaderCommitIndex, verified)

	if len(rest.Entries) > 0 || end.Index == snapshot.Index {
		return &rest, end == snapshot
	}

	return &rest, end.Index < snapshot.Index && end.Term <= snapshot.Term
}

// positions returns the positions that Raft has cached for its last log entry and its last snapshot. That snapshot
// need not be the newest in the store.
func (to recipient) positions() (last, snapshot Position) {
	stats := to.node.Stats()
	parse := func(prefix string) Position {
		term, _ := strconv.ParseUint(stats[prefix+"_term"], 10, 64)
		index, _ := strconv.ParseUint(stats[prefix+"_index"], 10, 64)

		return Position{Term: term, Index: index}
	}

	return parse("last_log"), parse("last_snapshot")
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
