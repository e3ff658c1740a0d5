package leader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

const (
	actTimeout = 5 * time.Second // limits one change of the configuration

	pollSpare = 8  // nonvoters that are polled each time
	pollAll   = 16 // one round in this many polls every server
)

// votersWork changes the set of voters, one step at a time, while this node leads.
type votersWork struct {
	*Subsystem

	progress map[segue.NodeID]voters.Progress
	verdicts map[segue.NodeID]fitness.Verdict
	polls    int
	changed  time.Time
	advanced time.Time // time of the last successful change
	said     string    // the last reason to wait that was logged
}

func newVotersWork(s *Subsystem) *votersWork {
	return &votersWork{Subsystem: s, changed: time.Now(), advanced: time.Now()}
}

// run polls the other nodes and changes the configuration as needed, until ctx is done.
func (v *votersWork) run(ctx context.Context) {
	for {
		wait := voters.PollSeldom
		if action, even, ok := v.next(ctx); ok && (even || action.Kind != voters.None) {
			v.act(ctx, action)
			wait = voters.PollOften
		}

		// Poll early only if no node is missing polls. A voter counts as unresponsive after a number of misses,
		// which faster polls would reach too soon.
		var woken <-chan struct{}

		if !v.missesPolls() {
			woken = v.wakeVoters

			if len(v.leavers()) > 0 {
				wait = local.EagerPause(v.advanced, wait)
			}
		}

		select {
		case <-time.After(wait):
		case <-woken:
		case <-ctx.Done():
			return
		}
	}
}

// missesPolls reports whether a node has not answered its latest poll.
func (v *votersWork) missesPolls() bool {
	for _, p := range v.progress {
		if p.Missed > 0 {
			return true
		}
	}

	return false
}

// next polls the servers that are due and chooses an action. It also reports whether the number of voters is even,
// which calls for frequent polls: if half of them fail, the leader can restore a quorum by removing one, but only
// until Raft's leader lease expires and it steps down.
func (v *votersWork) next(ctx context.Context) (action voters.Action, even, ok bool) {
	servers, index, err := v.local.Raft.Servers()
	if err != nil {
		return voters.Action{}, false, false
	}

	view := voters.View{
		Now: time.Now(), Leader: v.local.ID, Term: v.local.Raft.Term(), ConfigIndex: index, Commit: v.local.Raft.Progress().Commit,
		Changed: v.changed, Leaving: v.leavers(), Verdicts: v.verdicts,
	}

	view.Wanted, view.Standbys = v.Wanted(), voters.Standbys
	even = true

	for _, s := range servers {
		view.Servers = append(view.Servers, voters.Server{ID: s.ID, Voter: s.Voter})
		even = even != s.Voter
	}

	polls := v.poll(ctx, &view, even)

	v.live.Judge(func(j *fitness.Judge, t *ownership.Table) { v.verdicts = j.Polled(t, polls, even, time.Now()) })

	view.Now = time.Now()
	view.Progress, view.Verdicts = v.progress, v.verdicts

	v.local.Machine.View(func(t *ownership.Table) { view.Table = v.live.Profiles.Annotate(v.local.Located(t.Clone())) })
	v.adjustTime(ctx, &view)

	if !view.Table.Formed() {
		return voters.Action{}, even, false
	}

	view.Wanted = v.Wanted() // the cluster may have formed during the polls
	view.Joining = v.admissions.within(local.FenceCommits * v.local.DiskAllowance())

	return v.timing(&view).Next(view), even, true
}

func (v *votersWork) timing(view *voters.View) voters.Config {
	return voters.Timing(view, v.cfg.Stretch(fitness.PollTrip), v.local.DiskAllowance())
}

// adjustTime keeps the cluster's time at the median of the wall clocks that the polls have read.
func (v *votersWork) adjustTime(ctx context.Context, view *voters.View) {
	others := map[segue.NodeID]bool{}
	for _, s := range view.Servers {
		others[s.ID] = true
	}

	// Include the members, because a demoted voter is briefly outside Raft's configuration. In a small configuration,
	// one wrong clock would then be the majority.
	for id, m := range view.Table.Members {
		if !m.Fenced && len(view.Servers) < ownership.MaxVoters {
			others[id] = true
		}
	}

	delete(others, v.local.ID)

	// A restarted sole voter would be a majority by itself, although the nodes that wait to join have clocks too.
	if len(others) < 2 {
		witnesses, known := v.local.ClockWitnesses()
		if !known && len(others) == 0 {
			return
		}

		for _, id := range witnesses {
			others[id] = true
		}
	}

	step := v.cfg.Time.Lead(slices.Collect(maps.Keys(others)))
	if step.Abs() > clustertime.MaxSkew {
		v.cfg.Logger.WarnContext(ctx, "stepped the cluster's time to match the clocks of most nodes", "step", step)
	}
}

// due returns the nodes that are to be polled now, and forgets those that are not in
// the configuration any more.
func (v *votersWork) due(view *voters.View) (ids []segue.NodeID) {
	before := v.progress
	v.progress = map[segue.NodeID]voters.Progress{}

	for _, s := range view.Servers {
		if p, known := before[s.ID]; known {
			v.progress[s.ID] = p
		}

		if s.ID != v.local.ID {
			ids = append(ids, s.ID)
		}
	}

	v.polls++
	if v.polls%pollAll != 1 {
		v.local.Machine.View(func(t *ownership.Table) {
			view.Table, view.Progress = t, v.progress
			ids = v.timing(view).Poll(view, pollSpare)
		})
	}

	return ids
}

// poll asks the nodes that are due for their log progress, concurrently, and returns the state of the polls of all servers.
func (v *votersWork) poll(ctx context.Context, view *voters.View, even bool) map[segue.NodeID]fitness.Poll {
	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards answers, polls and writes
	)

	config, began := v.timing(view), time.Now()
	answers, polls := map[segue.NodeID]voters.Progress{}, map[segue.NodeID]fitness.Poll{}
	writes := map[segue.NodeID]int64{v.local.ID: v.local.Disks.Reported()}

	ctx, cancel := context.WithTimeout(ctx, config.PollTimeout)
	defer cancel()

	for _, id := range v.due(view) {
		before := v.progress[id]

		wg.Go(func() {
			var found fitness.Poll

			// With an even number of voters, nothing may delay the next poll.
			if v.verdicts[id] == fitness.Unreachable && before.Missed%fitness.MissesPerSearch == 0 && !even && v.local.Votes(id) {
				found.Gone = v.search(ctx, view, id)
			}

			p := config.Unanswered(before)

			status, err := v.local.StatusOf(ctx, id)
			if err == nil && status.Node == id {
				contact := time.Duration(status.Contact) * time.Millisecond
				if status.Contact < 0 {
					contact = time.Hour // the node has never heard from a leader
				}

				p = config.Answered(before, voters.Progress{
					Heard: time.Now(), Commit: view.Commit, Applied: status.Applied, Contact: contact, Term: status.Term,
				})
				found.Late = time.Since(began) > v.cfg.Stretch(fitness.PollTrip)
			}

			mu.Lock()
			defer mu.Unlock()

			answers[id], polls[id] = p, found
			writes[id] = status.SlowestWrite
		})
	}

	wg.Wait()
	maps.Copy(v.progress, answers)
	v.local.Disks.Polled.Store(&writes)
	v.local.Disks.Slowest.Store(slices.Max(slices.Collect(maps.Values(writes))))

	for id, progress := range v.progress {
		p := polls[id]
		p.Missed, p.Silent = progress.Missed, v.live.Leases.SinceRenewal(new(v.local.Member(id)), v.live.Leases.Now())

		if asked, leaves := view.Leaving[id]; leaves {
			p.Silent = min(p.Silent, time.Since(asked))
		}

		polls[id] = p
	}

	return polls
}

// act carries out one action.
func (v *votersWork) act(ctx context.Context, a voters.Action) {
	log := v.cfg.Logger.With("action", a.Kind.String(), "node", a.Node, "because", a.Reason)

	if a.Idle() {
		if a.Reason != v.said {
			v.said = a.Reason
			log.InfoContext(ctx, "voter configuration needs a change")
		}

		return
	}

	if a.Kind == voters.Transfer {
		ctx = context.WithoutCancel(ctx) // the transfer itself cancels ctx, before the new leader is known
	}

	ctx, cancel := v.local.WithCommits(ctx, actTimeout, 2)
	defer cancel()

	var err error

	switch a.Kind {
	case voters.None, voters.Wait:
		return
	case voters.AddNonvoter:
		err = v.local.Raft.AddNonvoter(ctx, a.Node)
	case voters.Promote:
		err = v.promote(ctx, a.Node, a.Prompt)
	case voters.Transfer:
		err = v.local.Raft.TransferTo(ctx, a.Node)
	case voters.Remove:
		err = v.local.Raft.Remove(ctx, a.Node)
	}

	v.changed = time.Now()

	if err != nil {
		log.WarnContext(ctx, "failed to change the voter configuration", "err", err)
	} else {
		v.advanced = v.changed

		log.InfoContext(ctx, "voter configuration changed")
	}
}

// promote gives a node a vote. If that makes the number even, the node must first write a new entry, because an idle log hides a
// stalled disk. With half of the voters stalled, the change could be neither committed nor undone.
func (v *votersWork) promote(ctx context.Context, id segue.NodeID, prompt bool) error {
	if len(v.local.VoterIDs())%2 == 0 {
		return v.local.Raft.Promote(ctx, id)
	}

	var barrier sync.WaitGroup
	defer barrier.Wait()

	wait, cancel := v.local.WithCommits(ctx, local.AskTimeout, 2)
	defer cancel()

	began, entry := time.Now(), v.local.Raft.Progress().LastIndex+1

	// The promotion does not wait for the entry's commit, because a disk may stall at any time after its write.
	barrier.Go(func() {
		if v.local.Raft.Barrier(wait) == nil && prompt {
			clock.Pause(wait, 2*time.Since(began)+local.SlowWrite)
			cancel()
		}
	})

	for clock.Pause(wait, local.UrgentPause) {
		if status, err := v.local.StatusOf(wait, id); err == nil && max(status.Written, status.Applied) >= entry {
			return v.local.Raft.Promote(ctx, id)
		}
	}

	delete(v.progress, id) // the planner prefers others until it has followed again

	return fmt.Errorf("it does not write its Raft log in time: %w", segue.ErrRetry)
}
