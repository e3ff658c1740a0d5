package placement

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Reunite returns the commands that send quarantined processes to the owners of their home shards. A process is
// sent if it is no longer held, or if that owner runs a release other than the one that rejected the process.
func Reunite(t *ownership.Table) []ownership.Command {
	var (
		moves []ownership.Move
		free  []segue.ShardID
	)

	for id, s := range t.All() {
		q := t.Isolated(id)
		if q == nil {
			continue
		}

		home := &t.Shards[q.Home]
		to := t.Members[home.Owner]
		still := t.Live(home.Owner, home.OwnerInc) && home.Session.ID == 0 && Holder(home) == home.Owner && !to.Draining
		sent := s.Cause == ownership.CauseOperator // assigned to a node that may be able to read it; see [Reader]
		ready := t.Live(s.Owner, s.OwnerInc) && s.Session.ID == 0 && (s.Cause == ownership.CauseNone || sent) && s.Lost == 0

		if !still || !ready || s.Owner == home.Owner || (s.Hold.Reason != "" && q.Release == to.Release) {
			continue
		}

		// The check ignores profiles. The leader's may be older than those of the node that assigned the process, which
		// makes only one attempt.
		if sent && s.Hold.Reason == "" && slices.Contains(Eligible(t, Any), s.Assigned) {
			continue // still moving to the node that may be able to read it
		}

		if s.Assigned != home.Owner {
			moves = append(moves, ownership.Move{Shard: id, To: home.Owner})
		}

		if s.Hold.Reason != "" {
			free = append(free, id)
		}
	}

	return reassign(moves, ownership.CauseNone, free)
}

// Reader returns a node that may be able to read a quarantined process that its owner cannot, or false if there is
// none. It chooses the newest release, excluding those of the process's owner, of its home shard's owner and of
// the last node to reject it. The caller must assign the move with [ownership.CauseOperator], or [Reunite]
// redirects the process to its home shard's owner.
func Reader(t *ownership.Table, id segue.ShardID) (segue.NodeID, bool) {
	q := t.Isolated(id)
	refused := []string{t.Members[q.Shard.Owner].Release, t.Members[t.Shards[q.Home].Owner].Release, q.Release}

	for _, release := range Releases(t) {
		if !slices.Contains(refused, release) {
			return LoadOf(t).Take(Hosts(t, OfRelease(release)))
		}
	}

	return segue.NodeID{}, false
}
