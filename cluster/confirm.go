package cluster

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
// it proposes a suspension or a fence, or else marks the incarnation as displaced; see [absence].
func (c *Cluster) confirm(ctx context.Context) error {
	if term := c.ledTerm.Load(); c.raft.IsLeader() && c.raft.Term() == term && c.inTerm(ctx, term) {
		return nil
	}

	return c.raft.Barrier(ctx)
}

// confirmTable is like [Cluster.confirm], but also waits until the table has the entries that are in flight.
func (c *Cluster) confirmTable(ctx context.Context) error {
	if err := c.leases.wait(ctx); err != nil {
		return err
	}

	if _, settled := c.raft.Settled(); settled {
		return nil
	}

	return c.raft.Barrier(ctx)
}

// inTerm reports whether a majority of the voters is in term, which must be this node's own.
func (c *Cluster) inTerm(ctx context.Context, term uint64) bool {
	servers, _, err := c.raft.Servers()
	if err != nil {
		return false
	}

	ctx, cancel := c.withCommits(ctx, c.cfg.stretch(confirmTimeout), 1) // the alternative is a commit
	defer cancel()                                                      // abandons the outstanding requests

	var all, same, asked int

	answers := make(chan bool, len(servers))

	for _, s := range servers {
		switch {
		case !s.Voter:
			continue
		case s.ID == c.id:
			same++
		default:
			asked++

			go func() { answers <- c.termOf(ctx, s.ID) == term }()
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
func (c *Cluster) termOf(ctx context.Context, id segue.NodeID) uint64 {
	s, err := c.statusOf(ctx, id)
	if err != nil || s.Node != id {
		return 0
	}

	return s.Term
}

// leadsWithLog reports whether this node leads and has applied the entries of all former leaders. Before that, a
// restarted node's table and Raft configuration may lack any member.
func (c *Cluster) leadsWithLog() bool { return c.raft.IsLeader() && c.leases.Leading() }
