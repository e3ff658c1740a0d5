package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
)

const (
	foreignCheckEvery = time.Second
	foreignLogEvery   = time.Minute
)

// Conflict describes a second cluster with this one's name and cookie that any member has
// met within [gossip.ForeignRetention]. It returns nil if there is none.
func (s *Subsystem) Conflict() error {
	if why := s.local.Yielding(); why != nil {
		return why
	}

	if others := s.local.Gossip.ForeignClusters(); len(others) > 0 {
		return fmt.Errorf("a second cluster has the same name and cookie: %s at %s belongs to cluster %x, this node to %x; %s",
			others[0].Member, others[0].Addr, others[0].ID, s.local.Gossip.Meta().Cluster, local.ForeignRemedy)
	}

	for _, m := range s.local.Gossip.Members() {
		if local.InCluster(m) && m.Meta.Flags.Has(gossip.FlagConflict) {
			return fmt.Errorf("a second cluster has the same name and cookie: the status and log of %s identify it; %s",
				m.Name, local.ForeignRemedy)
		}
	}

	return nil
}

// watchConditions publishes the gossip flags that no event announces, and logs contact with a second cluster, until
// ctx is done.
func (s *Subsystem) watchConditions(ctx context.Context) {
	var (
		logged  time.Time
		yielded bool
	)

	for clock.Pause(ctx, foreignCheckEvery) {
		s.local.Yielder.Observe()
		s.local.Yielder.Decide()
		s.local.RefreshMeta()

		yields := s.local.Yielding() != nil
		met := yields || len(s.local.Gossip.ForeignClusters()) > 0

		if met && (yields != yielded || time.Since(logged) >= foreignLogEvery) {
			logged, yielded = time.Now(), yields

			s.cfg.Logger.ErrorContext(ctx, "second cluster detected", "err", s.Conflict())
		}
	}
}
