package retain

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

// includedTimeout limits the question of [Service.Included], for which the store's other writes wait.
const includedTimeout = 500 * time.Millisecond

// Included reports whether the owner of a shard confirms that it has resumed with every write of a stored copy. A crash
// under async writes records a loss even then, because later writes may have reached neither disk.
func (s *Service) Included(ctx context.Context, home segue.ShardID, held disposal.Copy, at coverage.Position) bool {
	var (
		claim Claim
		owner segue.NodeID
	)

	s.Cluster.Table(func(t *ownership.Table) {
		next, row := Logged(t, home), t.At(home)
		if at.Known() && next.Admitted && next.Lossy && next.Accepted <= held.Since && onlyAsyncLosses(t, home, held.Since) {
			owner = row.Owner
			claim = Claim{
				Shard: home, Home: home, Epoch: row.Epoch, Accepted: max(row.Accepted, next.Accepted), Lost: next.Lost,
				WriteEpoch: at.Epoch, Writes: at.Writes,
			}
		}
	})

	if unanswered := s.unanswered.Load(); owner.IsZero() || (unanswered != nil && time.Since(*unanswered) < askTimeout) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, includedTimeout)
	defer cancel()

	confirmed, err := OpAdmitted.Ask(ctx, s.Peers, owner, &Claims{List: []Claim{claim}})
	if ctx.Err() != nil {
		s.unanswered.Store(new(time.Now()))
	}

	return err == nil && slices.Contains(confirmed.List, claim)
}

// askAgain repeats [Service.Included] for a stored shard that was just retained, perhaps only because its owner did not answer.
func (s *Service) askAgain(ctx context.Context, f *file, next Successors) {
	if Source(f.origin.Source) != Store || f.origin.Incarnation != uint64(s.Cluster.Inc()) || time.Since(f.Written) > reportWait {
		return
	}

	for _, shard := range f.origin.Shards {
		successor := next[shard.Shard]
		successor.Includes = s.Included(ctx, shard.Shard, disposal.Copy{Since: shard.Since}, shard.Position)
		next[shard.Shard] = successor
	}
}

// onlyAsyncLosses reports whether the log shows no other loss of a shard after an index, and no quarantined process,
// whose writes the shard's position does not count.
func onlyAsyncLosses(t *ownership.Table, home segue.ShardID, since uint64) bool {
	return !slices.ContainsFunc(t.Quarantined, func(q ownership.Quarantined) bool { return q.Home == home }) &&
		!slices.ContainsFunc(t.Losses, func(l ownership.Loss) bool {
			return l.Shard == home && l.Index > since && (len(l.Names) == 0 || slices.ContainsFunc(l.Names, coverage.BeyondAsync))
		})
}
