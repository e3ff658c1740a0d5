package liveness

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Subsystem holds this node's lease and, while the node leads, what it knows of the others.
type Subsystem struct {
	Leases   *Leases
	Profiles Profiles
	Absences Absences
	// Changed wakes the leader's duties.
	Changed chan struct{}

	cfg   *local.Config
	local *local.Node

	lapse    lapse
	verdicts verdicts
	ledTerm  atomic.Uint64 // the latest term in which this node, as the leader, has applied the entries of all former leaders
}

// New builds the subsystem, and registers its requests.
func New(cfg *local.Config, n *local.Node) *Subsystem {
	s := &Subsystem{cfg: cfg, local: n, Changed: make(chan struct{}, 1)}
	s.verdicts = verdicts{judge: fitness.NewJudge(n.ID), suspects: make(chan ownership.Member, maxSuspects)}
	s.Leases = newLeases(cfg, s.confirm, n.Machine.View, n.Machine.Usage)
	s.loadCounts()

	request.OpRenew.Handle(n.Mux, s.grantFor)
	request.OpCertify.Handle(n.Mux, s.recordDeath)
	request.OpLeases.Handle(n.Mux, s.serveLeases)
	request.OpMember.Handle(n.Mux, s.member)
	request.OpCounts.Handle(n.Mux, s.countsOfAll)
	request.OpProfile.Handle(n.Mux, s.Profiles.record)
	request.OpRestarted.Handle(n.Mux, s.recordRestart)
	request.OpLeaderDied.Handle(n.Mux, elector{s}.leaderDied)
	request.OpCampaign.Handle(n.Mux, elector{s}.campaign)
	request.OpJoining.Handle(n.Mux, s.serveJoining)

	return s
}

// Run holds this node's lease and watches for deaths, until ctx is done.
func (s *Subsystem) Run(ctx context.Context) {
	var loops sync.WaitGroup

	for _, loop := range []func(context.Context){
		s.holdLease, s.watchDeaths, declarer{s}.run, elector{s}.watch, s.relayCheckpoints, s.watchRemoval, s.saveCounts,
	} {
		loops.Go(func() { loop(ctx) })
	}

	loops.Wait()
}

// Lead begins to grant leases in a term, for which the entries of all former leaders are applied.
func (s *Subsystem) Lead(term uint64) {
	s.ledTerm.Store(term)
	s.Leases.lead(s.local.LastGrant.Load())
}
