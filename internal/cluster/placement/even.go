package placement

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	evenMoves   = 16               // replacements in one round
	evenEvery   = 10 * time.Second // between two rounds
	evenTimeout = 5 * time.Minute  // after this time, the unfinished replacements of a round are canceled
	evenRetry   = time.Hour        // between a canceled round and the next, unless the hosts change
)

// A MirrorBalancer evens out the numbers of mirrors on the hosts, in small rounds. It only assigns replacements, so each
// shard keeps its mirror until the next one is in sync. Its state is not replicated: [Mirrors] cancels the replacements
// that a former leader has left unfinished. The zero value is ready for use.
type MirrorBalancer struct {
	hosts   []segue.Incarnation // the healthy hosts at the last call of Keep, or none if the cluster was not at rest
	next    time.Time           // the earliest time of the next round
	begun   bool                // the last round found work, so the next one tolerates no difference
	pending map[segue.ShardID]segue.NodeID
}

// Keep wraps the callback of [Mirrors], so that it skips the shards whose replacements are still wanted. Call it for
// every table that is passed to Mirrors. Any change of the healthy hosts cancels the replacements, and delays the next
// round by settle.
func (b *MirrorBalancer) Keep(
	t *ownership.Table, now time.Time, settle time.Duration, should func(segue.ShardID) (should, known bool),
) func(segue.ShardID) (should, known bool) {
	var hosts []segue.Incarnation
	for _, id := range restingHosts(t) {
		hosts = append(hosts, t.Members[id].Inc)
	}

	if !slices.Equal(hosts, b.hosts) {
		*b = MirrorBalancer{hosts: hosts, next: now.Add(settle)}
	}

	maps.DeleteFunc(b.pending, func(id segue.ShardID, to segue.NodeID) bool {
		s := t.At(id)

		return s.AssignedMirror != to || s.Mirror.Node == to || s.Mirror.Session == 0
	})

	if len(b.pending) > 0 && now.Sub(b.next) >= evenTimeout {
		*b = MirrorBalancer{hosts: hosts, next: now.Add(evenRetry)}
	}

	return func(id segue.ShardID) (bool, bool) {
		wanted, known := should(id)
		_, pending := b.pending[id]

		return wanted, known && (!wanted || !pending)
	}
}

// Round returns the commands of the next round, if one is due and all assigned mirrors are in sync. Rounds begin when
// a mirror can move between two hosts that differ by more than two mirrors plus a quarter of the mean, and continue
// until none can move between hosts that differ by more than one. No shard gets a worse failure domain.
func (b *MirrorBalancer) Round(t *ownership.Table, now time.Time) []ownership.Command {
	if now.Before(b.next) || len(b.pending) > 0 || slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
		return t.Live(s.Owner, s.OwnerInc) && (s.Session.ID != 0 || (s.AssignedMirror != s.Mirror.Node && !s.AssignedMirror.IsZero()))
	}) {
		return nil
	}

	hosts := restingHosts(t)
	if len(hosts) == 0 {
		return nil
	}

	b.next, b.pending = now.Add(evenEvery), map[segue.ShardID]segue.NodeID{}

	var (
		moves   []ownership.Move
		load    = mirrorLoadOf(t)
		targets = below(t, hosts, balanceBelow)
		mean    = (len(t.Shards) - load.total[segue.NodeID{}]) / len(hosts)
	)

	for len(moves) < evenMoves {
		move, difference := b.steepest(t, load, hosts, targets)

		b.begun = difference > 2+mean/4 || (b.begun && difference > 1)
		if !b.begun {
			break
		}

		moves, b.pending[move.Shard] = append(moves, move), move.To
		load.move(t.At(move.Shard), move.To)
	}

	if len(moves) == 0 {
		return nil
	}

	return []ownership.Command{ownership.AssignMirror{Moves: moves}}
}

// steepest returns the replacement between the two hosts whose numbers of mirrors differ most, and that difference.
// Among equals it takes the one that spreads an owner's mirrors best.
func (b *MirrorBalancer) steepest(t *ownership.Table, load mirrorLoad, hosts, targets []segue.NodeID) (best ownership.Move, most int) {
	spreads := 0

	for i := range t.Shards {
		id, s := segue.ShardID(i), &t.Shards[i]
		from := s.AssignedMirror

		if _, moved := b.pending[id]; moved || from.IsZero() || !slices.Contains(hosts, s.Owner) || !replaceable(t, s, targets) {
			continue
		}

		for _, to := range targets {
			difference := load.total[from] - load.total[to]
			if difference < most || to == s.Owner {
				continue
			}

			spread := load.pairs[pair{s.Owner, from}] - load.pairs[pair{s.Owner, to}]
			if (difference > most || spread > spreads) && protects(t, s, to) {
				best = ownership.Move{Shard: id, To: to}
				most, spreads = difference, spread
			}
		}
	}

	return best, most
}

// restingHosts returns the unrestricted hosts. It returns none while shards move, a node drains, several releases run or
// a host has not reported its location: the mirrors are then about to change anyway.
func restingHosts(t *ownership.Table) []segue.NodeID {
	hosts := Eligible(t, Any)
	busy := func(s ownership.Shard) bool {
		return t.Live(s.Owner, s.OwnerInc) && (Holder(&s) != s.Owner || t.Members[s.Owner].Draining || t.Members[s.Mirror.Node].Draining)
	}

	if inTransition(t) || len(Releases(t)) != 1 || !t.Reported(hosts...) || slices.ContainsFunc(t.Shards, busy) {
		return nil
	}

	t = distrustHolders(t)

	return slices.DeleteFunc(hosts, func(id segue.NodeID) bool { return t.Members[id].Suspended || t.Profiles[id].Restricted() })
}

type pair struct{ owner, mirror segue.NodeID }

// mirrorLoad counts the assigned mirrors of each host, in all and for each owner.
type mirrorLoad struct {
	total Load
	pairs map[pair]int
}

func mirrorLoadOf(t *ownership.Table) mirrorLoad {
	l := mirrorLoad{total: Load{}, pairs: map[pair]int{}}

	for i := range t.Shards {
		s := &t.Shards[i]
		l.total[s.AssignedMirror]++
		l.pairs[pair{s.Owner, s.AssignedMirror}]++
	}

	return l
}

// move counts the assignment of another mirror to a shard.
func (l mirrorLoad) move(s *ownership.Shard, to segue.NodeID) {
	l.total[s.AssignedMirror]--
	l.pairs[pair{s.Owner, s.AssignedMirror}]--
	l.total[to]++
	l.pairs[pair{s.Owner, to}]++
}

// least returns the host with the fewest mirrors of an owner's shards, and then with the fewest in all. The totals alone
// would depend on the order in which owners ask for mirrors, because the last one cannot use itself.
func (l mirrorLoad) least(owner segue.NodeID, hosts []segue.NodeID) segue.NodeID {
	return slices.MinFunc(hosts, func(a, b segue.NodeID) int {
		return cmp.Or(l.pairs[pair{owner, a}]-l.pairs[pair{owner, b}], l.total[a]-l.total[b])
	})
}
