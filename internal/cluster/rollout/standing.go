package rollout

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// standing is a shard's position relative to the release that it should move to.
type standing uint8

const (
	at      standing = iota + 1 // owned by the release, assigned nowhere else
	coming                      // assigned to the release or a stopover; or on it, with a dead owner or an open, canceled handoff
	held                        // kept away from the release by a hold
	free                        // elsewhere, may be assigned to the release
	leaving                     // owned by the release, assigned elsewhere
	busy                        // on or draining to another release, and not assignable now
)

// standingOf returns a shard's standing relative to release. The Raft index since is where the rollout or its
// rollback began. A shard whose hold is no newer than that does not count as held, so that its move is tried
// again.
func standingOf(t *ownership.Table, s *ownership.Shard, release string, since uint64) standing {
	to, moving := t.Members[s.Assigned]
	moving = moving && to.Hosting && !to.Fenced
	toRelease := moving && to.Release == release
	live := t.Live(s.Owner, s.OwnerInc)
	blocked := s.Hold.Reason != ""

	if t.Members[s.Owner].Release == release && !s.Owner.IsZero() {
		switch {
		case !live, s.Session.Moves() && t.Members[s.Session.To].Release != release && !moving:
			return coming // unsettled until the failover or the open session ends
		case !moving || toRelease:
			return at
		case drains(s) && blocked:
			return at // the node drains, but this shard cannot leave it
		case drains(s):
			return busy
		}

		return leaving
	}

	switch {
	case s.Owner.IsZero():
		return busy
	case blocked && s.Hold.Index > since:
		return held
	case (toRelease || (moving && placement.StopsOver(s))) && !blocked:
		return coming
	case !live, moving && !toRelease && !blocked && !balanced(s):
		return busy
	}

	return free
}

// balanced reports whether a shard's assignment is a load-balancing move that has not started. A rollout overrides
// such a move instead of waiting for it.
func balanced(s *ownership.Shard) bool { return s.Cause == ownership.CauseNone && s.Session.ID == 0 }

// Share counts shards by their progress towards a release. Uncounted shards are on other
// releases.
type Share struct {
	At     int // shards owned by the release and assigned nowhere else
	Moving int // on their way to the release, or on it but waiting for a failover or a session's end
	Held   int // not at the release and held back
	Total  int // all shards
}

// ShareOf counts the shards of a release. Shards held before the active rollout started or began to roll back do
// not count as Held, because the rollout will try them again.
func ShareOf(t *ownership.Table, release string) Share {
	var since uint64
	if ro, ok := t.Active(); ok {
		since = ro.Since
	}

	return shareOf(t, release, since)
}

func shareOf(t *ownership.Table, release string, since uint64) Share {
	share := Share{Total: len(t.Shards)}

	for i := range t.Shards {
		switch standingOf(t, &t.Shards[i], release, since) {
		case at:
			share.At++
		case coming:
			share.Moving++
		case held:
			share.Held++
		case free, leaving, busy:
		}
	}

	return share
}

// want returns the number of shards in a stage's share, rounded up.
func want(total int, percent uint8) int { return (total*int(percent) + 99) / 100 }

// drains reports whether a shard is assigned away from a draining or stopping node.
func drains(s *ownership.Shard) bool {
	return s.Cause == ownership.CauseDrain || s.Cause == ownership.CauseStop
}
