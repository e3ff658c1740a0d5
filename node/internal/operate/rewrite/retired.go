package rewrite

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// withholdRetired keeps this node from serving the kinds whose major version a finalized rollout has replaced. A
// sweep would delete whatever it acknowledged. The node still holds their records, and hands them on.
func (s *Service) withholdRetired(ctx context.Context) {
	var w kind.Withholding

	changed := func(t *ownership.Table) bool {
		former := w.Why
		w = s.retired(t)

		return fmt.Sprint(w.Why) != fmt.Sprint(former) // the text names the kinds and the successor
	}

	for s.Cluster.Until(ctx, changed) == nil {
		s.Withhold(kind.Replaced, new(w))
	}
}

func (s *Service) retired(t *ownership.Table) kind.Withholding {
	kinds, successor := s.Consent.Retired(t)
	if len(kinds) == 0 {
		return kind.Withholding{}
	}

	return kind.Withholding{Kinds: kinds, Why: fmt.Errorf(
		"release %[1]s no longer serves %[2]s, because a major version was finalized; "+
			"start nodes of release %[3]s and stop those of %[1]s: %[4]w",
		s.Consent.Release, strings.Join(kinds, ", "), successor, segue.ErrRetry)}
}

// Stalled implements health.Source: it reports shards that this node owns, but cannot serve in full.
func (s *Service) Stalled(context.Context, time.Duration) (why string) {
	owned := func(row ownership.Shard) bool { return row.Owner == s.Cluster.ID() }

	s.Cluster.Table(func(t *ownership.Table) {
		if w := s.retired(t); w.Why != nil && slices.ContainsFunc(t.Shards, owned) {
			why = w.Why.Error()
		}
	})

	return why
}
