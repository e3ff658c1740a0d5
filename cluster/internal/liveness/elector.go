package liveness

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// canvassTimeout limits each request that prepares an early election.
const canvassTimeout = 200 * time.Millisecond

// An elector starts an election for a failed leader before Raft's own timeout does. The safety of leases does not
// depend on it: each grant checks the term, and a new leader measures silence from its election. If the elector fails,
// Raft elects a leader as usual.
type elector struct{ *Subsystem }

// watch replaces a leader that has been silent for a quarter of a short [local.Config].FailoverAfter, until ctx is done.
//
// Shortening Raft's timeout instead would also shorten the leader lease, within which a leader must remove a dead voter
// from an even configuration, and the time for which observers remember the leader between two pulls.
func (e elector) watch(ctx context.Context) {
	limit := e.cfg.FailoverAfter / 4

	for wait := limit; e.cfg.FailoverAfter < e.cfg.Lease && clock.Pause(ctx, wait); {
		p := e.local.Raft.Progress()
		silence := time.Since(p.LastContact)
		wait = max(limit-silence, local.RetryPause)

		if leader, led := e.local.Raft.Leader(); led && silence >= limit && e.local.Votes(e.local.ID) {
			e.replace(ctx, leader, p.Term, limit)
		}
	}
}

// leaderDied handles [request.OpLeaderDied].
func (e elector) leaderDied(ctx context.Context, _ segue.NodeID, dead *request.NodeBody) (*struct{}, error) {
	e.replaceDead(ctx, dead)

	return &struct{}{}, nil
}

// replaceDead starts an election if the leader is a run of a node that is confirmed dead.
func (e elector) replaceDead(ctx context.Context, dead *request.NodeBody) {
	term := e.local.Raft.Term()
	if leader, _ := e.local.Raft.Leader(); leader != dead.Node || e.local.Member(leader).Start != dead.Start {
		return
	}

	probe, cancel := context.WithTimeout(ctx, canvassTimeout)
	defer cancel()

	// The node's next run can be elected before the table shows it.
	s, err := e.local.StatusOf(probe, dead.Node)
	if err != nil || s.Leader != dead.Node {
		e.replace(ctx, dead.Node, term, 0)
	}
}

// replace makes the voter with the newest log campaign, if a majority has not heard the leader of a term for the
// given time. All callers choose the same voter, so that they do not split the vote.
func (e elector) replace(ctx context.Context, leader segue.NodeID, term uint64, silence time.Duration) {
	voters := e.local.VoterIDs()
	quorum := len(voters)/2 + 1

	willing := e.canvass(ctx, slices.DeleteFunc(voters, func(id segue.NodeID) bool { return id == leader }))
	if slices.ContainsFunc(willing, func(v local.Survivor) bool { return v.Term > term }) {
		return // an election has begun
	}

	willing = slices.DeleteFunc(willing, func(v local.Survivor) bool { return v.Term != term || v.Contact < silence.Milliseconds() })
	slices.SortFunc(willing, func(a, b local.Survivor) int { return b.Compare(&a) })

	if len(willing) < quorum {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, canvassTimeout)
	defer cancel()

	// Every other voter would accept its log.
	err := request.OpCampaign.Tell(ctx, e.local, willing[0].Node, &request.CampaignBody{Term: term})
	e.cfg.Logger.DebugContext(ctx, "requested an early election", "candidate", willing[0].Name, "term", term, "err", err)
}

// canvass returns the status and the log position of the voters that respond.
func (e elector) canvass(ctx context.Context, voters []segue.NodeID) []local.Survivor {
	var asking sync.WaitGroup

	answers := make([]local.Survivor, len(voters))

	ctx, cancel := context.WithTimeout(ctx, 2*canvassTimeout)
	defer cancel()

	for i, id := range voters {
		asking.Go(func() {
			end, err := request.OpLogEnd.Ask(ctx, e.local, id, &struct{}{})
			if err != nil {
				return
			}

			if s, err := e.local.StatusOf(ctx, id); err == nil {
				answers[i] = local.Survivor{Status: s, End: consensus.Position(end)}
			}
		})
	}

	asking.Wait()

	return slices.DeleteFunc(answers, func(v local.Survivor) bool { return v.Node.IsZero() })
}

// campaign handles [request.OpCampaign].
func (e elector) campaign(ctx context.Context, _ segue.NodeID, b *request.CampaignBody) error {
	ctx, cancel := context.WithTimeout(ctx, canvassTimeout)
	defer cancel()

	return e.local.Raft.Campaign(ctx, b.Term)
}
