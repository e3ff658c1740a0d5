package ownership

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// LevelAccept is the command level that [AcceptLosses] requires.
const LevelAccept = 6

// AcceptLosses accepts the losses of shards up to a log index, so that missing processes can
// be recreated. It needs [LevelAccept].
type AcceptLosses struct {
	Shards []segue.ShardID `msgpack:"s"`
	Seen   uint64          `msgpack:"x"` // Raft index up to which losses are accepted; a shard with a later loss is refused
	Actor  string          `msgpack:"a"`
	Reason string          `msgpack:"r"`
}

// Type implements [Command].
func (AcceptLosses) Type() Type { return TypeAcceptLosses }

func (t *Table) acceptLosses(id segue.ShardID, s Shard, c AcceptLosses, index uint64) (Shard, Refusal) {
	switch {
	case t.Level < LevelAccept:
		return s, RefusedLevel
	case int(id) >= len(t.Shards):
		// The ID stands for a quarantined process, whose loss is cleared with ReportLoss.Reset instead.
		return s, RefusedShard
	case !short(c.Actor, c.Reason):
		return s, RefusedArgument
	case t.lostSince(id, c.Seen):
		return s, RefusedLost
	case s.Session.ID != 0:
		// The session may be telling its target that a process is lost, and that mark would outlast the
		// acceptance.
		return s, RefusedOpen
	}

	accepted := s.Lost > 0

	for i := range t.Losses {
		if l := &t.Losses[i]; l.Shard == id && l.Accepted == 0 {
			l.Accepted, accepted = index, true
		}
	}

	if accepted {
		s.Lost, s.Accepted = 0, index
	}

	return s, Done
}

// lostSince reports whether a shard has a loss after index, or may have had one that was dropped from the history.
func (t *Table) lostSince(id segue.ShardID, index uint64) bool {
	return (len(t.Losses) >= MaxLosses && t.Losses[0].Index > index) ||
		slices.ContainsFunc(t.Losses, func(l Loss) bool { return l.Shard == id && l.Index > index })
}

// Unaccepted returns the shards with unaccepted losses, ascending.
func (t *Table) Unaccepted() []segue.ShardID {
	lost := map[segue.ShardID]bool{}

	for i := range t.Losses {
		if l := &t.Losses[i]; l.Accepted == 0 {
			lost[l.Shard] = true
		}
	}

	var list []segue.ShardID

	for i := range t.Shards {
		if id := segue.ShardID(i); t.Shards[i].Lost > 0 || lost[id] || t.Evicted[id].Unaccepted {
			list = append(list, id)
		}
	}

	return list
}

// A LossSummary is what loss records say about one shard.
type LossSummary struct {
	Unaccepted bool   `msgpack:"o,omitempty"`
	Unlisted   bool   `msgpack:"u,omitempty"` // an unaccepted loss may include any absent process
	Accepted   uint64 `msgpack:"a,omitempty"` // index of the last acceptance, or 0
}

// With returns s with a further loss.
func (s LossSummary) With(l *Loss) LossSummary {
	if l.Accepted == 0 {
		s.Unaccepted = true
		s.Unlisted = s.Unlisted || coverage.Unlisted(l.Names)
	}

	return s
}

// LossesOf summarizes the losses of a shard or a quarantined process.
func (t *Table) LossesOf(id segue.ShardID) LossSummary {
	row := t.At(id)

	if q := t.Isolated(id); q != nil { // its losses are recorded and accepted under its home shard
		if row.Lost > 0 {
			return LossSummary{Unaccepted: true, Unlisted: true}
		}

		s := t.LossesOf(q.Home)
		s.Unlisted = false

		return s
	}

	s := t.Evicted[id]
	s.Accepted = max(s.Accepted, row.Accepted)

	if row.Lost > 0 {
		s.Unaccepted, s.Unlisted = true, true
	}

	for i := range t.Losses {
		if l := &t.Losses[i]; l.Shard == id {
			s = s.With(l)
		}
	}

	return s
}
