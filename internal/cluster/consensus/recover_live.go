package consensus

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// LogEnd returns the position of the last entry of the log, committed or not.
func (r *Raft) LogEnd() (Position, error) {
	s := r.cfg.Store

	var end Position

	snaps, err := s.snaps.List()
	if err != nil {
		return end, fmt.Errorf("list snapshots: %w", err)
	}

	if len(snaps) > 0 {
		end = Position{Term: snaps[0].Term, Index: snaps[0].Index}
	}

	last, err := s.logs.LastIndex()
	if err != nil {
		return end, fmt.Errorf("read the log: %w", err)
	}

	if last <= end.Index {
		return end, nil
	}

	var entry raft.Log
	if err := s.logs.GetLog(last, &entry); err != nil {
		return end, fmt.Errorf("read log entry %d: %w", last, err)
	}

	return Position{Term: entry.Term, Index: last}, nil
}

// Recover replays this running node's whole log into m, as the function [Recover] does for a stopped node. It
// changes nothing; m must not be the node's own machine. Complete the recovery with [Raft.Refound].
func (r *Raft) Recover(m Machine) (*Recovery, error) {
	return r.cfg.Store.recovery(m, r.cfg.Logger)
}

// Refound replaces this running node's log with a snapshot of state, in which it is the only voter and others are
// nonvoters, and starts an election. The node's machine restores the snapshot as if a leader had sent it.
// [Recovery.Write] is the equivalent for a stopped node.
//
// If the log has changed since [Raft.Recover], it is kept, and the error matches
// [segue.ErrRetry]. After [segue.ErrOutcomeUnknown] the recovery may still take effect.
func (r *Raft) Refound(ctx context.Context, from *Recovery, others []segue.NodeID, state io.WriterTo) error {
	var image bytes.Buffer
	if _, err := state.WriteTo(&image); err != nil {
		return fmt.Errorf("recover: encode the snapshot: %w", err)
	}

	unchanged := func() error {
		end, err := r.LogEnd()
		if err == nil && end != from.Last {
			err = fmt.Errorf("the log changed during the recovery: %w", segue.ErrRetry)
		}

		return err
	}
	if err := unchanged(); err != nil { // check early too: even a failed installation raises the term, which deposes any leader
		return fmt.Errorf("recover: %w", err)
	}

	ctx, cancel := r.withDefaultWait(ctx)
	defer cancel()

	node, err := r.enter()
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}

	term := max(node.CurrentTerm(), from.Last.Term) + termLeap
	request := &raft.InstallSnapshotRequest{
		ProtocolVersion: r.cfg.raftConfig().ProtocolVersion,
		SnapshotVersion: raft.SnapshotVersionMax, Size: int64(image.Len()),
		Term: term, LastLogTerm: term, LastLogIndex: from.Next(),
		Configuration: raft.EncodeConfiguration(soleVoter(r.self, others)), ConfigurationIndex: from.Next(),
	}

	// Raft reads the snapshot on the goroutine that appends entries, so none can arrive
	// between this check and the replacement of the log.
	body := &checkedReader{Reader: &image, check: unchanged}

	_, err = wait(ctx, r, func() (struct{}, error) {
		if err := r.install(ctx, request, body); err != nil {
			return struct{}{}, err
		}

		return struct{}{}, electSole(node, serverID(r.self))
	})
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}

	return nil
}

// install passes a snapshot to this node's raft as if a leader had sent it.
func (r *Raft) install(ctx context.Context, request *raft.InstallSnapshotRequest, body io.Reader) error {
	done := make(chan raft.RPCResponse, 1)

	select {
	case r.inbox <- raft.RPC{Command: request, Reader: body, RespChan: done}:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", segue.ErrRetry, context.Cause(ctx))
	}

	out := <-done // raft answers every request that it has accepted
	if out.Error != nil {
		return out.Error
	}

	if resp, ok := out.Response.(*raft.InstallSnapshotResponse); !ok || !resp.Success {
		return fmt.Errorf("a later term has begun: %w", segue.ErrRetry)
	}

	return nil
}

// A checkedReader runs check before its first read, and fails if that does.
type checkedReader struct {
	io.Reader

	check func() error // nil once it has passed
}

// Read implements [io.Reader].
func (c *checkedReader) Read(p []byte) (int, error) {
	if c.check != nil {
		if err := c.check(); err != nil {
			return 0, err
		}

		c.check = nil
	}

	return c.Reader.Read(p)
}
