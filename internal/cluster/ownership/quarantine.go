package ownership

import (
	"iter"

	"github.com/segue-cluster/segue"
)

// Limits of quarantine. Beyond them, a process that cannot move keeps its whole shard from moving, so that a
// schema conversion that fails for many processes cannot fill the table and the log.
const (
	MaxQuarantined         = 256 // processes of a cluster
	MaxQuarantinedPerShard = 8
)

// LevelQuarantine is the command level that [Quarantine] requires.
const LevelQuarantine = 2

// Quarantined is a process that could not move with its shard. Until it rejoins that shard, it
// acts as its own shard, with an owner, epoch, sessions and assignments. Its ID is the number
// of shards plus its position in the table.
type Quarantined struct {
	Shard Shard `msgpack:"s"`
	// Process is "" once it has rejoined its shard. The record can then be reused.
	Process string        `msgpack:"p"`
	Home    segue.ShardID `msgpack:"h"`
	Release string        `msgpack:"r"` // the release that could not take the process
	// Unread means that the process is parked: its owner stores the record for a release that can read it, and
	// does not serve it.
	Unread bool `msgpack:"u"`
}

// Quarantine separates a process from a moving shard. Only the source may propose it, and it
// keeps serving the process.
type Quarantine struct {
	Session segue.SessionID `msgpack:"s"`
	Shard   segue.ShardID   `msgpack:"h"`
	Process string          `msgpack:"p"`
	Reason  string          `msgpack:"r"`
}

// Type implements [Command].
func (Quarantine) Type() Type { return TypeQuarantine }

// At returns the record of a shard or of a quarantined process, nil if there is
// none. It must only be read.
func (t *Table) At(id segue.ShardID) *Shard {
	if int(id) < len(t.Shards) {
		return &t.Shards[id]
	}

	if q := t.Isolated(id); q != nil {
		return &q.Shard
	}

	return nil
}

// Isolated returns the record of a quarantined process, which may have rejoined its shard, or
// nil if id is not one.
func (t *Table) Isolated(id segue.ShardID) *Quarantined {
	if i := int(id) - len(t.Shards); i >= 0 && i < len(t.Quarantined) {
		return &t.Quarantined[i]
	}

	return nil
}

// idOf returns the id of the i-th quarantined process.
func (t *Table) idOf(i int) segue.ShardID {
	return segue.ShardID(len(t.Shards) + i)
}

// All returns every shard, and then every quarantined process.
func (t *Table) All() iter.Seq2[segue.ShardID, *Shard] {
	return func(yield func(segue.ShardID, *Shard) bool) {
		for i := range t.Shards {
			if !yield(segue.ShardID(i), &t.Shards[i]) {
				return
			}
		}

		for i := range t.Quarantined {
			if q := &t.Quarantined[i]; q.Process != "" && !yield(t.idOf(i), &q.Shard) {
				return
			}
		}
	}
}

func (t *Table) quarantine(index uint64, c Quarantine, r *Result) Refusal {
	if int(c.Shard) >= len(t.Shards) {
		return RefusedShard
	}

	home := t.Shards[c.Shard]
	addr, err := segue.ParseAddress(c.Process)

	switch {
	case t.Level < LevelQuarantine:
		return RefusedLevel
	case home.Session.ID != c.Session || c.Session == 0:
		return RefusedSession
	case !t.Live(home.Session.From, home.Session.FromInc):
		return RefusedFenced
	case home.Mirror.Session != 0: // the mirror also has the process, and would run it after a failover
		return RefusedMirror
	case err != nil || segue.ShardOf(addr, uint32(len(t.Shards))) != c.Shard || c.Reason == "" || !short(c.Reason):
		return RefusedArgument
	}

	free, siblings := -1, 0

	for i := range t.Quarantined {
		q := &t.Quarantined[i]

		switch {
		case q.Process == c.Process:
			return Done // repeated command
		case q.Process != "" && q.Home == c.Shard:
			siblings++
		case q.Process == "" && (free < 0 || q.Shard.Epoch < t.Quarantined[free].Shard.Epoch):
			free = i
		}
	}

	if siblings >= MaxQuarantinedPerShard || (free < 0 && len(t.Quarantined) >= MaxQuarantined) {
		return RefusedLimit
	}

	// Reuse a record only when the table is full, and then the one unused for longest, whose handoff streams have
	// certainly ended.
	if len(t.Quarantined) < MaxQuarantined {
		free = len(t.Quarantined)
		t.Quarantined = append(t.Quarantined, Quarantined{})
	}

	q := &t.Quarantined[free]
	q.Unread = false
	q.Process = c.Process
	q.Home = c.Shard
	q.Release = t.Members[home.Session.To].Release

	if home.Session.Pair { // a failed copy to a mirror is attributed to the owner's release
		q.Release = t.Members[home.Owner].Release
	}

	// Epochs and session IDs keep increasing when a record is reused.
	t.set(t.idOf(free), Shard{
		Owner: home.Owner, OwnerInc: home.OwnerInc, Epoch: segue.Epoch(index), LastSession: q.Shard.LastSession,
		Hold: Hold{Reason: c.Reason, Process: c.Process, Index: index},
	}, r)

	if ro, ok := t.Rollout(home.Rollout); ok {
		ro.Ledger.quarantined(Held{Shard: c.Shard, Process: c.Process, Reason: c.Reason})
	}

	return Done
}

// arrived records, after a change of owner, whether the process is parked and on which release.
func (q *Quarantined) arrived(cause Cause, release string) {
	q.Unread = cause == CauseStop
	if q.Unread {
		q.Release = release
	}
}

// reportLost records whether a quarantined process survived its owner's death, or that an operator has reset it.
func (t *Table) reportLost(index uint64, q *Quarantined, c ReportLoss, r *Result) Refusal {
	s := q.Shard

	switch {
	case c.Reset: // an operator has reset the process, or its owner can now decode it
		s.Lost = 0
		s.Hold = Hold{}
		q.Unread = false
	case s.LastOutcome != OutcomeRecovered || s.Lost > 0:
		return Done // repeated command
	case c.Count > 0 || c.All:
		s.Lost = 1
		t.lose(Loss{Index: index, Shard: q.Home, Node: c.Node, Inc: c.Inc, Count: 1, Names: []string{q.Process}})
	}

	if s.Lost == 0 && s.LastOutcome == OutcomeRecovered {
		s.LastOutcome = OutcomeCommitted // the process arrived intact
	}

	t.set(c.Shard.Shard, s, r)

	return Done
}

// reunite ends the quarantine of every process that has the same owner as its shard, unless either has an open
// session or the shard has a mirror. A process that is parked, lost or possibly lost stays quarantined.
func (t *Table) reunite(index uint64, r *Result) {
	for i := range t.Quarantined {
		q := &t.Quarantined[i]
		s, home := q.Shard, t.Shards[q.Home]

		if q.Process == "" || q.Unread || s.Owner != home.Owner || s.OwnerInc != home.OwnerInc || s.Session.ID != 0 ||
			home.Session.ID != 0 || s.Lost > 0 || s.LastOutcome == OutcomeRecovered || home.Mirror.Session != 0 {
			continue
		}

		// Raise both epochs, so that the process's fencing token does not decrease.
		s.Epoch, home.Epoch = segue.Epoch(index), segue.Epoch(index)
		s.Hold = Hold{}
		s.Assigned = segue.NodeID{}
		s.Cause = CauseNone
		s.Rollout = 0
		q.Process = ""

		t.set(q.Home, home, r)
		t.set(t.idOf(i), s, r)
	}
}
