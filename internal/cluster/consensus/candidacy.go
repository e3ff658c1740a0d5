package consensus

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A campaigner requests votes, and keeps an election open while they are being written. Raft would start the next
// election after its timeout and discard them, and so never elect a leader if a write takes longer than that.
type campaigner struct {
	r     *Raft
	link  *link
	trans *raft.NetworkTransport

	mu      sync.Mutex // guards the field below
	current *candidacy
}

// A candidacy is this node's attempt to be elected in one term.
type candidacy struct {
	term    uint64
	ownVote func() error // returns once this node's vote is on disk
	closed  atomic.Bool  // waiting could delay the next election: a voter has refused, or Raft has stopped counting
}

// requestVote returns the response of a voter, but not before this node's own vote is on disk.
func (c *campaigner) requestVote(
	id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	run := c.candidacyIn(args.Term)
	open := func() bool { return c.r.campaigns(run.term) && !run.closed.Load() }

	stop := c.extendWhile(run.term, func() bool { return open() && c.link.reaches(to) })

	var err error

	// Every failed request is repeated, because a stalled voter may keep the election open without ever voting.
	for began, again := time.Now(), true; again; { // a voter repeats its vote
		err = c.trans.RequestVote(id, to, args, resp)
		again = err != nil && time.Since(began) < LongStallLimit && c.pause(redialInterval) && open()
	}

	stop()

	if err != nil {
		return err
	}

	if !resp.Granted {
		run.closed.Store(true)

		return nil
	}

	return run.ownVote()
}

// pause reports whether Raft still runs after a wait.
func (c *campaigner) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-c.link.stopped:
		return false
	}
}

// closeBefore closes the candidacy in an earlier term. Raft remains a candidate in that term during the next pre-vote.
func (c *campaigner) closeBefore(term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.current != nil && c.current.term < term {
		c.current.closed.Store(true)
	}
}

// candidacyIn returns the candidacy in a term. The first call starts the write of this node's vote.
func (c *campaigner) candidacyIn(term uint64) *candidacy {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.current != nil && c.current.term == term {
		return c.current
	}

	var err error

	written := make(chan struct{})

	go func() {
		defer close(written)
		defer c.extendWhile(term, c.r.cfg.Store.ownVotePending)()

		err = c.r.cfg.Store.writeOwnVote(term, c.link.stopped)
	}()

	c.current = &candidacy{term: term, ownVote: func() error {
		select {
		case <-written:
			return err
		case <-c.link.stopped:
			return errCut
		}
	}}

	return c.current
}

// extendWhile periodically restarts the timeout of the election in a term if pending returns true, until stop is called.
func (c *campaigner) extendWhile(term uint64, pending func() bool) (stop func()) {
	stopped := make(chan struct{})

	go func() {
		for {
			select {
			case <-time.After(c.r.cfg.Timing.Election / 4):
			case <-stopped:
				return
			case <-c.link.stopped:
				return
			}

			if pending() && c.r.campaigns(term) {
				c.r.shieldElection()
				c.r.restartElectionTimer(0)
			}
		}
	}()

	return func() { close(stopped) }
}

// campaigns reports whether this node is a candidate in a term.
func (r *Raft) campaigns(term uint64) bool {
	p := r.Progress()

	return p.State == Candidate && p.Term == term
}

// shieldElection makes this node refuse pre-votes for half an election timeout. A voter with a fast disk times out while
// the others write their votes, and would otherwise depose the winner at once.
func (r *Raft) shieldElection() { r.shielded.Store(new(time.Now().Add(r.cfg.Timing.Election / 2))) }

// deliverShielded passes a request to Raft, unless it is a pre-vote that would disrupt an election.
func (r *Raft) deliverShielded(to recipient, rpc raft.RPC) raft.RPCResponse {
	if _, is := rpc.Command.(*raft.RequestPreVoteRequest); is {
		if until := r.shielded.Load(); until != nil && time.Now().Before(*until) {
			return raft.RPCResponse{Response: &raft.RequestPreVoteResponse{Term: r.Term()}}
		}
	}

	out := to.deliver(rpc)
	if vote, is := out.Response.(*raft.RequestVoteResponse); is && vote.Granted {
		r.shieldElection()
	}

	return out
}
