package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
)

// confirmTimeout is how long voters have to report their term.
const confirmTimeout = 150 * time.Millisecond

// confirm returns nil if this node was the leader at some point after the call began, and its table has every
// entry that was committed by then.
//
// A later leader needs a majority that has entered its term. A majority still in this node's term therefore proves
// that there is no later leader, without a log write. If entries are in flight or too few voters answer, confirm
// commits a barrier entry instead.
func (c *Cluster) confirm(ctx context.Context) error {
	if term, settled := c.raft.Settled(); settled && c.inTerm(ctx, term) {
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

	ctx, cancel := context.WithTimeout(ctx, c.cfg.stretch(confirmTimeout))
	defer cancel() // abandons the outstanding requests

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
