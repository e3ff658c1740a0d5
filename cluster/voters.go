package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

const (
	pollOften   = 50 * time.Millisecond  // poll interval while the configuration has to change
	pollSeldom  = 250 * time.Millisecond // usual poll interval; at most half of voters.Config.MaxContact, or nodes seem out of contact
	pollTimeout = 150 * time.Millisecond // limits one poll; three misses must expose a dead voter before Raft's leader lease ends
	actTimeout  = 5 * time.Second        // limits one change of the configuration

	replacementWait = 10 * time.Second // how long a leaving voter waits for its replacement to catch up

	// A leader that has waited this long to leave, or whose links fail, accepts a slow successor, and gives each
	// poll slowPollTimeout: a slow voter is better than none.
	successorPatience = 2 * time.Second
	slowPollTimeout   = time.Second
	slowMisses        = 10 // polls that a node may miss while the leader's links fail

	pollSpare = 8  // nonvoters that are polled each time
	pollAll   = 16 // one round in this many polls every server
)

// votersWork changes the set of voters, one step at a time, while this node leads.
type votersWork struct {
	c      *Cluster
	config voters.Config

	progress map[segue.NodeID]voters.Progress
	missing  map[segue.NodeID]bool // see [votersWork.markMissing]
	links    map[segue.NodeID]link
	polls    int
	changed  time.Time
	advanced time.Time // time of the last successful change
	said     string    // the last reason to wait that was logged
}

func newVotersWork(c *Cluster) *votersWork {
	return &votersWork{
		c: c, progress: map[segue.NodeID]voters.Progress{}, missing: map[segue.NodeID]bool{}, changed: time.Now(), advanced: time.Now(),
	}
}

// run polls the other nodes and changes the configuration as needed, until ctx is done.
func (v *votersWork) run(ctx context.Context) {
	for {
		wait := pollSeldom
		if action, even, ok := v.next(ctx); ok && (even || action.Kind != voters.None) {
			v.act(ctx, action)
			wait = pollOften
		}

		// Poll early only if no node is missing polls. A voter counts as unresponsive after a number of misses,
		// which faster polls would reach too soon.
		var woken <-chan struct{}

		if !v.missesPolls() {
			woken = v.c.wakeVoters

			if len(v.c.leavers()) > 0 {
				wait = eagerPause(v.advanced, wait)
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
	servers, index, err := v.c.raft.Servers()
	if err != nil {
		return voters.Action{}, false, false
	}

	view := voters.View{
		Now: time.Now(), Leader: v.c.id, Term: v.c.raft.Term(), ConfigIndex: index, Commit: v.c.raft.Progress().Commit,
		Changed: v.changed, Leaving: v.c.leavers(),
	}

	even = true

	for _, s := range servers {
		view.Servers = append(view.Servers, voters.Server{ID: s.ID, Voter: s.Voter})
		even = even != s.Voter
	}

	timeout := v.thresholds(&view, even)
	v.poll(ctx, v.due(&view), view.Commit, timeout)

	timeout = v.thresholds(&view, even) // the polls may have changed them
	view.Now, view.Progress = time.Now(), v.progress

	v.c.machine.View(func(t *ownership.Table) { view.Table = v.c.profiles.annotate(t.Clone()) })
	v.adjustTime(ctx, &view)

	if !view.Table.Formed() {
		return voters.Action{}, even, false
	}

	view.Wanted, view.Standbys = voters.Wanted(view.Table, v.c.cfg.GrowVoters), voters.Standbys
	v.markMissing(ctx, &view, timeout, even)

	action = v.config.Next(view)
	if v.removesTooEarly(&view, action) {
		action = voters.Action{Kind: voters.Wait, Reason: "a leaving voter misses polls, but still runs"}
	}

	if _, member := view.Table.Members[action.Node]; !member && !v.c.votes(action.Node) &&
		v.c.admissions.within(action.Node, fenceCommits*v.c.DiskAllowance()) {
		action = voters.Action{}
	}

	return action, even, true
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

	delete(others, v.c.id)

	// A restarted sole voter would be a majority by itself, although the nodes that wait to join have clocks too.
	if len(others) < 2 {
		witnesses, known := v.c.joiner.clockWitnesses()
		if !known && len(others) == 0 {
			return
		}

		for _, id := range witnesses {
			others[id] = true
		}
	}

	step := v.c.cfg.Time.Lead(slices.Collect(maps.Keys(others)))
	if step.Abs() > clustertime.MaxSkew {
		v.c.cfg.Logger.WarnContext(ctx, "stepped the cluster's time to match the clocks of most nodes", "step", step)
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

		if s.ID != v.c.id {
			ids = append(ids, s.ID)
		}
	}

	v.polls++
	if v.polls%pollAll != 1 {
		v.c.machine.View(func(t *ownership.Table) {
			view.Table, view.Progress = t, v.progress
			ids = v.config.Poll(view, pollSpare)
		})
	}

	return ids
}

// poll asks nodes concurrently for their log progress.
func (v *votersWork) poll(ctx context.Context, ids []segue.NodeID, commit uint64, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards answers, slow and writes
	)

	answers, slow := map[segue.NodeID]voters.Progress{}, map[segue.NodeID]bool{}
	began := time.Now()
	writes := map[segue.NodeID]int64{v.c.id: v.c.disks.reported()}

	for _, id := range ids {
		before := v.progress[id]

		wg.Go(func() {
			p := v.config.Unanswered(before)

			status, err := v.c.statusOf(ctx, id)
			if err == nil && status.Node == id {
				contact := time.Duration(status.Contact) * time.Millisecond
				if status.Contact < 0 {
					contact = time.Hour // the node has never heard from a leader
				}

				p = v.config.Answered(before, voters.Progress{
					Heard: time.Now(), Commit: commit, Applied: status.Applied, Contact: contact, Term: status.Term,
				})
			}

			mu.Lock()
			defer mu.Unlock()

			answers[id], slow[id] = p, err == nil && time.Since(began) > v.c.cfg.stretch(pollTimeout)
			writes[id] = status.SlowestWrite
		})
	}

	wg.Wait()
	maps.Copy(v.progress, answers)
	v.observeLinks(slow)
	v.c.disks.polled.Store(&writes)
	v.c.disks.slowest.Store(slices.Max(slices.Collect(maps.Values(writes))))
}

// act carries out one action.
func (v *votersWork) act(ctx context.Context, a voters.Action) {
	log := v.c.cfg.Logger.With("action", a.Kind.String(), "node", a.Node, "because", a.Reason)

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

	ctx, cancel := v.c.withCommits(ctx, actTimeout, 2)
	defer cancel()

	var err error

	switch a.Kind {
	case voters.None, voters.Wait:
		return
	case voters.AddNonvoter:
		err = v.c.raft.AddNonvoter(ctx, a.Node)
	case voters.Promote:
		err = v.c.raft.Promote(ctx, a.Node)
	case voters.Transfer:
		err = v.c.raft.TransferTo(ctx, a.Node)
	case voters.Remove:
		err = v.c.raft.Remove(ctx, a.Node)
	}

	v.changed = time.Now()

	if err != nil {
		log.WarnContext(ctx, "failed to change the voter configuration", "err", err)
	} else {
		v.advanced = v.changed

		log.InfoContext(ctx, "voter configuration changed")
	}
}

// voterIDs returns the voters in the latest configuration, or none if it cannot be read.
func voterIDs(r *consensus.Raft) []segue.NodeID {
	var ids []segue.NodeID

	servers, _, _ := r.Servers()
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}

	return ids
}
