package ownership

import (
	"math"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// Apply executes the command of the entry at index. Indexes must increase. It never fails:
// refusals are part of the result.
func (t *Table) Apply(index uint64, cmd Command) Result {
	t.Index = index
	r := Result{Index: index}

	if !t.Formed() {
		if g, ok := cmd.(Genesis); ok {
			r.one(t.genesis(g))
		} else {
			r.one(RefusedUnformed)
		}

		return r
	}

	t.applyMember(index, cmd, &r)
	t.applyShards(index, cmd, &r)

	switch c := cmd.(type) {
	case Genesis:
		if c.ID == t.ID {
			r.one(Done)
		} else {
			r.one(RefusedFormed)
		}
	case RolloutStart:
		r.one(t.rolloutStart(index, c, &r))
	case RolloutAdvance:
		r.one(t.rolloutAdvance(index, c, &r))
	case SetLevel:
		r.one(t.setLevel(c))
	case ReportLoss:
		r.one(t.reportLoss(index, c, &r))
	case Quarantine:
		r.one(t.quarantine(index, c, &r))
	}

	t.reunite(index, &r)

	return r
}

func (t *Table) applyMember(index uint64, cmd Command, r *Result) {
	switch c := cmd.(type) {
	case Join:
		r.one(t.join(index, c, r))
	case Leave:
		r.one(t.leave(c, r))
	case Drain:
		r.one(t.drain(c, r))
	case Fence:
		r.one(t.fence(c, r))
	case Suspend:
		r.one(t.suspend(c, r))
	case Resume:
		r.one(t.resume(index, c, r))
	}
}

// applyShards runs the commands that give one verdict per shard.
func (t *Table) applyShards(index uint64, cmd Command, r *Result) {
	switch c := cmd.(type) {
	case Place:
		for _, id := range c.Shards {
			t.one(id, r, func(s Shard) (Shard, Refusal) { return t.place(s, c, index) })
		}
	case Assign:
		for _, m := range c.Moves {
			t.one(m.Shard, r, func(s Shard) (Shard, Refusal) { return t.assign(s, m.To, c) })
		}
	case AssignMirror:
		for _, m := range c.Moves {
			t.one(m.Shard, r, func(s Shard) (Shard, Refusal) { return t.assignMirror(m, s) })
		}
	case HoldShards:
		for _, id := range c.Shards {
			t.one(id, r, func(s Shard) (Shard, Refusal) { return t.hold(id, s, c, index) })
		}
	case Unhold:
		for _, id := range c.Shards {
			t.one(id, r, func(s Shard) (Shard, Refusal) { return s.unhold(), Done })
		}
	case Open:
		for _, h := range c.Shards {
			t.one(h.Shard, r, func(s Shard) (Shard, Refusal) { return t.open(h, s, c, index) })
		}
	case Commit:
		t.commit(index, c, r)
	case Abort:
		for _, id := range c.Shards {
			t.one(id, r, func(s Shard) (Shard, Refusal) { return t.abort(s, c, index) })
		}
	case OutOfSync:
		for _, id := range c.Shards {
			t.one(id, r, func(s Shard) (Shard, Refusal) { return s.outOfSync(c.Session, t.Live, t.Serves) })
		}
	case Recover:
		t.one(c.Shard.Shard, r, func(s Shard) (Shard, Refusal) { return t.recover(s, c, index) })
	case Reassign:
		t.one(c.Shard.Shard, r, func(s Shard) (Shard, Refusal) { return t.reassign(s, c, index) })
	case AcceptLosses:
		for _, id := range c.Shards {
			t.one(id, r, func(s Shard) (Shard, Refusal) { return t.acceptLosses(id, s, c, index) })
		}
	}
}

func (r *Result) one(f Refusal) { r.Verdicts = append(r.Verdicts, Verdict{Refusal: f}) }

// one applies f to a shard's row, and adds the verdict and any change to r.
func (t *Table) one(id segue.ShardID, r *Result, f func(Shard) (Shard, Refusal)) {
	row := t.At(id)
	if row == nil {
		r.Verdicts = append(r.Verdicts, Verdict{Shard: id, Refusal: RefusedShard})

		return
	}

	after, refusal := f(*row)
	if q := t.Isolated(id); q != nil && q.Process == "" && after != *row {
		// The quarantined process has rejoined its home shard, so its row must not change any more.
		refusal = RefusedShard
	}

	r.Verdicts = append(r.Verdicts, Verdict{Shard: id, Refusal: refusal})

	if refusal == Done {
		t.set(id, after, r)
	}
}

// set replaces a shard's row and adds any change to r.
func (t *Table) set(id segue.ShardID, after Shard, r *Result) {
	row := t.At(id)
	if before := *row; after != before {
		*row = after
		r.Changes = append(r.Changes, Change{Shard: id, Before: before, After: after})
	}
}

func (t *Table) genesis(c Genesis) Refusal {
	switch {
	case c.Shards < MinShards || c.Shards > MaxShards, c.Hash != ShardHash, c.ID == ClusterID{},
		c.Cluster == "", !short(c.Cluster), c.Generation == 0:
		return RefusedArgument
	}

	t.Cluster = c.Cluster
	t.ID = c.ID
	t.Generation = c.Generation
	t.Expect = c.Expect
	t.Level = 1
	t.Shards = make([]Shard, c.Shards)

	return Done
}

func (t *Table) place(s Shard, c Place, index uint64) (Shard, Refusal) {
	m := t.Members[c.Node]

	switch {
	case s.Owner == c.Node && s.OwnerInc == c.Inc:
		return s, Done // repeated command
	case !s.Owner.IsZero():
		return s, RefusedOwned
	case !t.Live(c.Node, c.Inc):
		return s, RefusedFenced
	case !m.Hosting:
		return s, RefusedHost
	case m.Draining:
		return s, RefusedDraining
	}

	return s.pass(c.Node, c.Inc, index, OutcomeNone), Done
}

func (t *Table) assign(s Shard, to segue.NodeID, c Assign) (Shard, Refusal) {
	if to == s.Owner || to.IsZero() {
		s.Assigned = segue.NodeID{}
		s.Cause = CauseNone
		s.Rollout = 0

		return s, Done
	}

	if s.Owner.IsZero() {
		return s, RefusedOwner
	}

	if refusal := t.canHost(to); refusal != Done {
		return s, refusal
	}

	s.Assigned = to
	s.Cause = c.Cause
	s.Rollout = c.Rollout

	return s, Done
}

// canHost returns Done if a node may be assigned a shard or its mirror, or why not.
func (t *Table) canHost(id segue.NodeID) Refusal {
	switch m, ok := t.Members[id]; {
	case !ok:
		return RefusedMember
	case m.Fenced:
		return RefusedFenced
	case !m.Hosting:
		return RefusedHost
	}

	return Done
}

func (t *Table) hold(id segue.ShardID, s Shard, c HoldShards, index uint64) (Shard, Refusal) {
	switch {
	case c.Reason == "" || !short(c.Reason, c.Process):
		return s, RefusedArgument
	case s.Hold.Reason == c.Reason && s.Hold.Process == c.Process:
		return s, Done // repeated command
	}

	s.Hold = Hold{Reason: c.Reason, Process: c.Process, Index: index}

	if q := t.Isolated(id); q != nil && s.Session.ID != 0 {
		// A quarantined process is held during a handoff: record the target's release as unable to take it.
		q.Release = t.Members[s.Session.To].Release
	}

	if ro, ok := t.Rollout(s.Rollout); ok {
		ro.Ledger.held(Held{Shard: id, Process: c.Process, Reason: c.Reason})
	}

	return s, Done
}

func (t *Table) commit(index uint64, c Commit, r *Result) {
	var rollout segue.Revision

	for _, tally := range c.Shards {
		t.one(tally.Shard, r, func(s Shard) (Shard, Refusal) {
			after, refusal := s.commit(c.Session, index, t.Live, t.Serves)
			if q := t.Isolated(tally.Shard); q != nil && after.Owner != s.Owner {
				q.arrived(s.Cause, t.Members[after.Owner].Release)
			}

			if ro, ok := t.Rollout(s.Rollout); ok && refusal == Done && after != s && s.Assigned == after.Owner {
				ro.Ledger.moved(tally)
				rollout = s.Rollout
			}

			return after, refusal
		})
	}

	if ro, ok := t.Rollout(rollout); ok {
		ro.Ledger.paused(c.Pauses)

		if t.Level >= LevelPacing { // below this level, some members may not know Ledger.Pacing
			ro.Ledger.paced(c.Pacing)
		}
	}
}

func (t *Table) abort(s Shard, c Abort, index uint64) (Shard, Refusal) {
	after, refusal := s.abort(c.Session, index, t.Live, t.Serves)
	if ro, ok := t.Rollout(s.Rollout); ok && after != s && !s.Session.Pair {
		ro.Ledger.Aborted++
	}

	return after, refusal
}

// recover applies a Recover. If that completes a rollout's move, all of the dead owner's processes count as moved;
// reportLoss later subtracts those that were lost.
func (t *Table) recover(s Shard, c Recover, index uint64) (Shard, Refusal) {
	after, refusal := s.recover(c, index, t.Live, t.Serves)

	moving := s.Session.ID != 0 && !s.Session.Pair && t.Isolated(c.Shard.Shard) == nil
	if ro, ok := t.advances(s.Owner, c.To); ok && moving && after != s {
		ro.Ledger.moved(Tally{Processes: c.Known})
	}

	return after, refusal
}

// advances returns the active rollout, and whether a move between the two nodes goes in its current direction.
func (t *Table) advances(from, to segue.NodeID) (*Rollout, bool) {
	ro, ok := t.Active()
	if !ok {
		return nil, false
	}

	release := ro.To
	if ro.Back() {
		release = ro.From
	}

	return ro, t.Members[to].Release == release && t.Members[from].Release != release
}

func (t *Table) reassign(s Shard, c Reassign, index uint64) (Shard, Refusal) {
	_, _, heir := t.Heir(c.Shard.Shard)
	dead := Loss{Index: index, Shard: c.Shard.Shard, Node: s.Owner, Inc: s.OwnerInc, Count: c.Lost}

	if q := t.Isolated(c.Shard.Shard); q != nil {
		dead.Shard, dead.Names = q.Home, []string{q.Process}
	}

	alive := t.Live
	if sabotage.Off(sabotage.Fence) {
		alive = t.Serves
	}

	after, refusal := s.reassign(c, index, heir, alive)

	switch {
	case after != s && t.Members[c.To].Draining:
		return s, RefusedDraining
	case after != s && c.Lost > 0:
		t.lose(dead)
	}

	return after, refusal
}

func (t *Table) reportLoss(index uint64, c ReportLoss, r *Result) Refusal {
	row := t.At(c.Shard.Shard)
	if row == nil {
		return RefusedShard
	}

	s := *row

	if q := t.Isolated(c.Shard.Shard); q != nil && s.Epoch == c.Shard.Epoch {
		return t.reportLost(index, q, c, r)
	}

	switch {
	case s.Epoch != c.Shard.Epoch:
		return RefusedEpoch
	case len(c.Names) > MaxLossNames || !short(c.Names...):
		return RefusedArgument
	}

	for _, l := range t.Losses { // repeated command
		if l.Shard == c.Shard.Shard && l.Node == c.Node && l.Inc == c.Inc && !c.Reset {
			return Done
		}
	}

	switch {
	case c.Reset:
		s.Lost = 0
		t.set(c.Shard.Shard, s, r)

		return Done
	case c.All:
		c.Count, c.Names = s.Known, nil
		s.Lost += s.Known
		t.set(c.Shard.Shard, s, r)
	}

	if c.Count > 0 {
		t.lose(Loss{Index: index, Shard: c.Shard.Shard, Node: c.Node, Inc: c.Inc, Count: c.Count, Names: slices.Clone(c.Names)})

		if ro, ok := t.advances(c.Node, s.Owner); ok && s.LastOutcome == OutcomeRecovered {
			ro.Ledger.Moved -= min(c.Count, s.Known, ro.Ledger.Moved)
		}
	}

	return Done
}

// lose records a loss, in the ledger of the active rollout too.
func (t *Table) lose(l Loss) {
	if ro, ok := t.Active(); ok {
		ro.Ledger.Lost += l.Count
		l.Rollout = ro.Revision
	}

	t.Losses = append(t.Losses, l)
	if len(t.Losses) > MaxLosses {
		t.Losses = slices.Delete(t.Losses, 0, len(t.Losses)-MaxLosses)
	}
}

func (t *Table) setLevel(c SetLevel) Refusal {
	if t.Behind(c.Level) != "" {
		return RefusedLevel
	}

	if c.Level < t.Level {
		return RefusedArgument
	}

	t.Level = c.Level

	return Done
}

// Behind returns a description of the obstacle to a command level, or "" if there is none. The obstacle is a live
// member that does not support the level, or the last rollout's source release, whose nodes could no longer join
// for a rollback.
func (t *Table) Behind(level uint32) string {
	last := &Rollout{}
	if n := len(t.Rollouts); n > 0 {
		last = &t.Rollouts[n-1]
	}

	var nodes []string

	way := "" // describes the release that an undo would need

	for _, m := range t.Members {
		switch {
		case m.Fenced:
		case m.MaxLevel < level:
			nodes = append(nodes, m.Name)
		case m.Release == last.To && last.Level != 0 && last.Level < level:
			way = "release " + last.From + ", to which the last rollout can be undone,"
		}
	}

	switch len(nodes) {
	case 0:
		return way
	case 1:
		return "node " + nodes[0]
	}

	slices.Sort(nodes)

	return "each of the nodes " + strings.Join(nodes, ", ")
}

// known returns the highest level that all live members know.
func (t *Table) known() uint32 {
	level := uint32(math.MaxUint32)

	for _, m := range t.Members {
		if !m.Fenced {
			level = min(level, m.MaxLevel)
		}
	}

	return level
}
