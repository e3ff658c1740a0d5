package rewrite

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	sweepEvery = 5 * time.Second
	maxRest    = time.Hour
)

// A schedule says when a kind is next swept: all its processes are visited to delete obsolete shelves.
type schedule struct {
	wanted bool
	at     time.Time
	// The pause before the next sweep. It doubles with each sweep that deletes nothing. Opening a record with a
	// shelf requests a sweep, so a shelf that must stay would otherwise cause constant sweeps.
	rest time.Duration
}

// runSweeps deletes shelves once no node is left that could serve them.
func (s *Service) runSweeps(ctx context.Context) {
	kinds := map[string]*schedule{}

	for clock.Pause(ctx, sweepEvery) {
		for _, kind := range s.Images.TakeShelved() {
			kinds[kind] = cmp.Or(kinds[kind], &schedule{})
			kinds[kind].wanted = true
		}

		for kind, next := range kinds {
			if next.wanted && !time.Now().Before(next.at) && s.maySweep(ctx, kind) {
				s.sweepAndSchedule(ctx, kind, next)
			}
		}
	}
}

func (s *Service) sweepAndSchedule(ctx context.Context, kind string, next *schedule) {
	var t Tally

	err := s.sweep(ctx, kind, &t)
	if err != nil && ctx.Err() == nil {
		s.Log.WarnContext(ctx, "failed to delete some states of another major version; will retry", "kind", kind, "err", err)
	}

	if kept := s.Kept()[kind]; kept > 0 {
		s.Log.WarnContext(ctx, "keeping the states of another major version", "kind", kind, "processes", kept,
			"to_restore", "roll out that version again", "to_discard", "segue versions rewrite "+kind)
	}

	next.rest = min(2*next.rest+sweepEvery, maxRest)

	if t.Rewritten > 0 {
		next.rest = 0

		s.Log.InfoContext(ctx, "deleted the states of another major version", "kind", kind, "processes", t.Rewritten)
	}

	next.wanted, next.at = err != nil, time.Now().Add(next.rest)
}

// maySweep reports whether no shard moves, and this major version of a kind is the only one in service.
func (s *Service) maySweep(ctx context.Context, kind string) bool {
	arriving := false

	s.Cluster.Table(func(t *ownership.Table) {
		arriving = slices.ContainsFunc(t.Shards, func(row ownership.Shard) bool { return row.Session.ID != 0 })
	})

	if arriving || s.Consent.Displaced(kind, s.Kinds[kind].State.Head()) || s.refuseInRollout() != nil {
		return false
	}

	hosts, err := s.hostSchemas(ctx)
	foreign := func(p schema.Plan) bool { return p.Kind == kind && (p.Refused() || p.NeedsAcceptance()) }

	return err == nil && !slices.ContainsFunc(hosts, func(manifests []schema.Manifest) bool {
		return slices.ContainsFunc(s.Registry.Compare(manifests), foreign)
	})
}

// sweep visits all processes of a kind that this node owns. One that fails does not hold up the others.
func (s *Service) sweep(ctx context.Context, kind string, t *Tally) (failed error) {
	for shard := range segue.ShardID(s.Cluster.Shards()) {
		s.kept.forget(sweptShard{shard, kind})

		for batch := range slices.Chunk(s.processesOf(shard, kind), maxBatch) {
			if err := errors.Join(ctx.Err(), s.refuseInRollout()); err != nil {
				return err
			}

			failed = cmp.Or(failed, s.write(ctx, batch, order{Sweep: true}, admin.DefaultRewriteRate, t))
			s.census.forget(shard)
		}
	}

	return failed
}

func (s *Service) processesOf(shard segue.ShardID, kind string) (list []segue.Address) {
	add := func(addr segue.Address) {
		if addr.Kind == kind {
			list = append(list, addr)
		}
	}

	s.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		if r.View().Owner == s.Lifecycle.Driver().Self() {
			r.Each(func(addr segue.Address, _ handoff.Mode, _ uint64) { add(addr) })
			r.EachApart(add)
		}
	})

	return list
}
