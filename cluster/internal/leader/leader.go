package leader

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/history"
)

const dutyEvery = 50 * time.Millisecond // interval between passes over the table, if nothing wakes the leader

// Subsystem does the leader's work while this node leads.
type Subsystem struct {
	cfg   *local.Config
	local *local.Node
	live  *liveness.Subsystem

	admissions admissions
	unformed   atomic.Pointer[error] // why this leader has not written the log entry that creates the cluster
	wakeVoters chan struct{}         // a request to leave wakes the loop that changes the voters

	leaveMu sync.Mutex // guards the fields below
	leaving map[segue.NodeID]time.Time
	drains  drains
}

// New builds the subsystem, and registers its requests.
func New(cfg *local.Config, n *local.Node, live *liveness.Subsystem) *Subsystem {
	s := &Subsystem{
		cfg: cfg, local: n, live: live, leaving: map[segue.NodeID]time.Time{}, wakeVoters: make(chan struct{}, 1),
		admissions: admissions{began: map[segue.NodeID]time.Time{}},
	}

	request.OpPropose.Handle(n.Mux, s.serveProposal)
	request.OpJoin.Handle(n.Mux, s.serveJoin)
	request.OpLeave.Handle(n.Mux, s.release)
	request.OpForceLeave.Handle(n.Mux, s.forceLeave)
	request.OpTransfer.Handle(n.Mux, s.transfer)
	request.OpRemove.Handle(n.Mux, s.remove)
	request.OpResign.Handle(n.Mux, s.releaseVote)
	request.OpCheckpointed.Handle(n.Mux, s.checkpointed)
	request.OpGeneration.Handle(n.Mux, s.serveGeneration)
	request.OpMissing.Handle(n.Mux, s.serveMissing)
	request.OpConnects.Handle(n.Mux, s.serveConnects)
	request.OpClaim.Handle(n.Mux, s.serveClaim)

	return s
}

// Run does the leader's work whenever this node leads, until ctx is
// done.
func (s *Subsystem) Run(ctx context.Context) {
	for {
		changed := s.local.Raft.LeaderChanged()

		if s.local.Raft.IsLeader() {
			s.lead(ctx)
		}

		s.local.RefreshMeta()

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// lead does the leader's work until this node does not lead any more.
func (s *Subsystem) lead(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var watching sync.WaitGroup
	defer watching.Wait()

	watching.Go(func() {
		s.whileLeading(ctx)
		cancel()
	})

	term, member := s.local.Raft.Term(), s.local.Joined()

	watching.Go(func() { s.stepDownIfUnfit(ctx, term) })

	if !s.applyEarlierTerms(ctx, member) {
		return
	}

	s.live.Lead(term)
	defer s.live.Leases.Resign()

	s.cfg.Logger.InfoContext(ctx, "this node is now the leader", "term", s.local.Raft.Term())
	s.local.RefreshMeta()

	s.forgetLeavers()

	var background sync.WaitGroup

	background.Go(func() { newVotersWork(s).run(ctx) })

	defer background.Wait()
	defer cancel()

	w := &work{
		Subsystem: s, confirmed: member, elected: time.Now(),
		fenced: map[segue.NodeID]time.Time{}, met: map[segue.NodeID]sighting{}, orphans: map[segue.ShardID]orphanWatch{},
	}
	tick := time.NewTicker(dutyEvery)

	defer tick.Stop()

	for {
		changed := s.local.Machine.Changed()
		w.duties(ctx)

		select {
		case <-changed:
			if !clock.Pause(ctx, dutyEvery/10) { // let a burst of entries pass
				return
			}
		case <-s.live.Changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// applyEarlierTerms waits until all entries of former leaders are applied, which must precede any decision. A slow
// disk can outlast one attempt without ending the leadership. It reports false if ctx ends first. With mark, the barrier is
// [history.Mark], which saves a commit before the first takeover.
func (s *Subsystem) applyEarlierTerms(ctx context.Context, mark bool) bool {
	for {
		attempt, cancel := context.WithTimeout(ctx, local.MaxAllowance) // the voters' disks are not known yet

		var err error
		if mark {
			_, err = s.proposeAsLeader(attempt, history.Mark())
		} else {
			err = s.local.Raft.Barrier(attempt)
		}

		cancel()

		if err == nil {
			return true
		}

		if !clock.Pause(ctx, dutyEvery) {
			return false
		}

		s.cfg.Logger.WarnContext(ctx, "the new leader has not applied the Raft log yet; retrying", "err", err)
	}
}

// whileLeading returns when this node does not lead any more, or leads in a later term: another leader may have
// granted leases in between.
func (s *Subsystem) whileLeading(ctx context.Context) {
	for term := s.local.Raft.Term(); ; {
		changed := s.local.Raft.LeaderChanged()

		if !s.local.Raft.IsLeader() || s.local.Raft.Term() != term {
			return
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
