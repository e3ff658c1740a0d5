package liveness

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
)

// confirmTimeout is how long voters have to report their term.
const confirmTimeout = 150 * time.Millisecond

// confirm returns nil if this node was the leader at some point after the call began, and its table has the entries of
// all former leaders.
//
// A later leader needs a majority that has entered its term. A majority still in this node's term therefore proves
// that there is no later leader, without a log write. That holds during a change of the voters too, because the majorities
// before and after it overlap. If too few voters answer, confirm commits a barrier entry instead.
//
// This leader's own entries may still be in flight. That suffices for a lease, because the leader stops renewing one before
// it proposes a suspension or a fence, or else marks the incarnation as displaced; see [Absence].
func (s *Subsystem) confirm(ctx context.Context) error {
	if term := s.ledTerm.Load(); s.local.Raft.IsLeader() && s.local.Raft.Term() == term && s.inTerm(ctx, term) {
		return nil
	}

	return s.local.Raft.Barrier(ctx)
}

// ConfirmTable is like [Subsystem.confirm], but also waits until the table has the entries that are in flight.
func (s *Subsystem) ConfirmTable(ctx context.Context) error {
	if err := s.Leases.wait(ctx); err != nil {
		return err
	}

	if _, settled := s.local.Raft.Settled(); settled {
		return nil
	}

	return s.local.Raft.Barrier(ctx)
}

// inTerm reports whether a majority of the voters is in term, which must be this node's own.
func (s *Subsystem) inTerm(ctx context.Context, term uint64) bool {
	servers, _, err := s.local.Raft.Servers()
	if err != nil {
		return false
	}

	ctx, cancel := s.local.WithCommits(ctx, s.cfg.Stretch(confirmTimeout), 1) // the alternative is a commit
	defer cancel()                                                            // abandons the outstanding requests

	var all, same, asked int

	answers := make(chan bool, len(servers))

	for _, server := range servers {
		switch {
		case !server.Voter:
			continue
		case server.ID == s.local.ID:
			same++
		default:
			asked++

			go func() { answers <- s.termOf(ctx, server.ID) == term }()
		}

		all++
	}

	for ; asked > 0 && same <= all/2; asked-- {
		if <-answers {
			same++
		}
	}

	return same > all/2
}

// termOf asks a node for its election term, 0 if it does not answer.
func (s *Subsystem) termOf(ctx context.Context, id segue.NodeID) uint64 {
	status, err := s.local.StatusOf(ctx, id)
	if err != nil || status.Node != id {
		return 0
	}

	return status.Term
}

// LeadsWithLog reports whether this node leads and has applied the entries of all former leaders. Before that, a
// restarted node's table and Raft configuration may lack any member.
func (s *Subsystem) LeadsWithLog() bool { return s.local.Raft.IsLeader() && s.Leases.Leading() }
