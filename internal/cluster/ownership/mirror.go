package ownership

// LevelMirrors is the command level that [AssignMirror] and pairings require. The mirrors of a bake need neither.
const LevelMirrors = 3

// AssignMirror sets the intended mirrors of shards. A zero To cancels the assignment. The
// owner synchronizes the mirror with a pairing.
type AssignMirror struct {
	Moves []Move `msgpack:"m"`
}

// Type implements [Command].
func (AssignMirror) Type() Type { return TypeAssignMirror }

// Moves reports whether the session is open and leads to another owner.
func (s Session) Moves() bool { return s.ID != 0 && !s.Pair }

func (t *Table) assignMirror(m Move, s Shard) (Shard, Refusal) {
	switch {
	case t.Level < LevelMirrors:
		return s, RefusedLevel
	case t.Isolated(m.Shard) != nil: // a quarantined process cannot be copied to another node
		return s, RefusedShard
	case m.To.IsZero():
	case s.Owner.IsZero():
		return s, RefusedOwner
	case m.To == s.Owner:
		return s, RefusedArgument
	default:
		if refusal := t.canHost(m.To); refusal != Done {
			return s, refusal
		}
	}

	s.AssignedMirror = m.To

	return s, Done
}

func (t *Table) open(at ShardEpoch, s Shard, c Open, index uint64) (Shard, Refusal) {
	switch {
	case c.Pair && t.Level < LevelMirrors:
		return s, RefusedLevel
	case c.Pair && t.Isolated(at.Shard) != nil:
		return s, RefusedShard
	}

	after, refusal := s.open(c, at.Epoch, index, t.Live)
	if after != s && t.Members[c.To].Draining {
		return s, RefusedDraining // a draining target that owns nothing may already have decided to exit
	}

	return after, refusal
}
