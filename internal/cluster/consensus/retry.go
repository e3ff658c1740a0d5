package consensus

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
)

// redialInterval is the interval between attempts to connect to an unreachable follower.
const redialInterval = 200 * time.Millisecond

// abstainFor is the number of election timeouts for which a leader that has resigned does not campaign. The other voters
// take up to three to notice its silence. It campaigns afterwards, because its log may be the only one that can win.
const abstainFor = 5

var errResigns = errors.New("this node is giving up its leadership")

// A resignation says in which term a leader fell silent, and when.
type resignation struct {
	term uint64
	at   time.Time
}

// An absence says since when the leader of a term has tried to connect to a follower.
type absence struct {
	term  uint64
	since time.Time
}

// A retryTransport withholds a send error from Raft until the follower is reachable again, so that an outage of
// any length counts as at most one failure. After repeated failures Raft backs off without noticing a follower's
// return: a follower that was away for 20 s would wait up to 10 s more for entries. The errors of heartbeats are
// not withheld.
type retryTransport struct {
	*raft.NetworkTransport

	link       *link
	notifier   *commitNotifier
	campaigner *campaigner
	away       *syncmap.Map // see [Raft].away
	guard      *transferGuard
	// wanted reports whether this node still replicates to a follower in a term.
	wanted   func(term uint64, to raft.ServerID) bool
	resigns  func(term uint64) bool // see [Raft.resigns]
	abstains func() bool            // see [Raft.abstains]
	depose   func(raft.RPC) bool    // see [Raft.depose]
	inbox    <-chan raft.RPC
}

// Consumer is called by raft.
func (p *retryTransport) Consumer() <-chan raft.RPC { return p.inbox }

// SetHeartbeatHandler is called by raft.
func (p *retryTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	p.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if !p.depose(rpc) {
			handle(rpc)
		}
	})
}

// RequestVote is called by raft, on one goroutine for each voter.
func (p *retryTransport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return p.campaigner.requestVote(id, to, args, resp)
}

// RequestPreVote is called by raft before an election, on one goroutine for each voter.
func (p *retryTransport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	p.campaigner.closeBefore(args.Term)

	if p.abstains() {
		return nil // the empty response is a refusal
	}

	return p.NetworkTransport.RequestPreVote(id, to, args, resp)
}

// timedOut reports whether a request that was sent at the given time failed for lack of a response. The peer may be waiting
// for its disk. Raft's codec does not preserve the type of the error.
func timedOut(sent time.Time, err error) bool { return err != nil && time.Since(sent) >= ioTimeout }

// AppendEntries is called by raft, on one goroutine for each follower and on
// another one for its heartbeats.
func (p *retryTransport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if p.resigns(args.Term) {
		return errResigns
	}

	if !heartbeat(args) {
		p.guard.begin(id)
		defer p.guard.end(id)
	}

	for first := true; ; first = false {
		sent := time.Now()
		err := p.NetworkTransport.AppendEntries(id, to, args, resp)
		again := first || timedOut(sent, err)

		switch {
		case heartbeat(args):
		case err != nil:
			// Retry here, because Raft would wait for a new entry or for CommitTimeout.
			if dials := p.await(id, to, args.Term); dials > 1 || (again && dials == 1) {
				continue
			}
		case resp.Success:
			p.notifier.appended(id, to, args)
		}

		return err
	}
}

// InstallSnapshot is called by raft, on the goroutine that replicates to the follower.
func (p *retryTransport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	p.guard.begin(id)
	defer p.guard.end(id)

	err := p.NetworkTransport.InstallSnapshot(id, to, args, resp, data)
	if err != nil {
		p.await(id, to, args.Term)
	}

	return err
}

// await waits until a follower is reachable and returns the number of connection attempts. It returns 0 if this
// node stops or no longer replicates to the follower.
func (p *retryTransport) await(id raft.ServerID, to raft.ServerAddress, term uint64) (dials int) {
	p.away.Store(id, absence{term, time.Now()})
	defer p.away.Delete(id)

	timer := time.NewTimer(0)
	defer timer.Stop()

	for p.wanted(term, id) {
		select {
		case <-timer.C:
		case <-p.link.stopped:
			return 0
		}

		dials++

		if p.link.reaches(to) {
			return dials
		}

		timer.Reset(redialInterval)
	}

	return 0
}

// heartbeat reports whether a request is a heartbeat, by the same test as Raft's transport.
func heartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

// wanted reports whether this node leads in a term and a server is in the
// configuration.
func (r *Raft) wanted(term uint64, to raft.ServerID) bool {
	node := r.current()
	if node == nil || node.State() != raft.Leader || node.CurrentTerm() != term {
		return false
	}

	servers, _ := r.fsm.configuration()
	for _, s := range servers {
		if s.ID == to {
			return true
		}
	}

	return false
}

// Resign makes the leader of a term fall silent, so that the other voters elect a new one. That takes longer than a
// transfer, but needs no working link. The node then abstains from campaigning, even if its leadership had already ended.
func (r *Raft) Resign(term uint64) { r.resigned.Store(&resignation{term, time.Now()}) }

// resigns reports whether the leader of a term must send nothing more.
func (r *Raft) resigns(term uint64) bool {
	last := r.resigned.Load()

	return last != nil && last.term == term
}

// abstains reports whether this node has resigned so recently that it must leave an election to the others.
func (r *Raft) abstains() bool {
	last := r.resigned.Load()

	return last != nil && time.Since(last.at) < abstainFor*r.cfg.Timing.Election
}

// Connects reports whether dial opens connections, within Raft's timeout, to enough voters for a quorum.
// It counts this node, and no other node with the given ID.
func (r *Raft) Connects(ctx context.Context, without segue.NodeID, dial func(context.Context, segue.NodeID) (net.Conn, error)) bool {
	return quorumWhere(ctx, r.voters(), func(ctx context.Context, id segue.NodeID) bool {
		if id == r.self || id == without {
			return id == r.self
		}

		c, err := dial(ctx, id)
		if err == nil {
			_ = c.Close()
		}

		return err == nil
	}) != nil
}

// Stranded reports whether the leader of a term has failed for Raft's timeout to connect to so many voters that it can commit nothing.
func (r *Raft) Stranded(term uint64) bool {
	servers, _ := r.fsm.configuration()
	voters, away := 0, 0

	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}

		voters++

		found, _ := r.away.Load(s.ID)
		if a, ok := found.(absence); ok && a.term == term && time.Since(a.since) >= ioTimeout {
			away++
		}
	}

	return away > 0 && 2*away >= voters
}
