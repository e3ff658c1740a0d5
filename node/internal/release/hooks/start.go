package hooks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// startWait is how long a request to start a rollout waits for a hook before it must be repeated.
const startWait = 3 * time.Second

// The wire format of [OpHooks].
type (
	// OfferRequest asks a node for its hooks.
	OfferRequest struct{}
	// An Offer lists the hooks of a node.
	Offer map[admin.Hook]Offered
	// Offered describes one hook.
	Offered struct {
		Target   string `msgpack:"t"`
		Portable bool   `msgpack:"p"`
	}
)

// OpHooks is answered by [Service.ServeOffer].
const OpHooks = peer.Op[OfferRequest, Offer](peer.MethodHooks)

// ServeOffer tells a peer which hooks this node has.
func (s *Service) ServeOffer(context.Context, *OfferRequest) (*Offer, error) {
	return new(s.offer()), nil
}

func (s *Service) offer() Offer {
	offer := make(Offer)
	for hook, a := range s.Actions {
		offer[hook] = Offered{Target: a.describe(), Portable: a.Func == nil}
	}

	return offer
}

// offerOf returns the hooks of a release. It uses the first answer, since all nodes of a release should have the
// same hooks.
func (s *Service) offerOf(ctx context.Context, release string) (Offer, error) {
	if release == s.Name.Release && len(s.Actions) > 0 {
		return s.offer(), nil
	}

	var errs []error

	_, members := s.Peers.SplitByRelease(release)
	for _, m := range members {
		ask, cancel := context.WithTimeout(ctx, startWait)
		offer, err := OpHooks.Ask(ask, s.Peers, m.Node, &OfferRequest{})

		cancel()

		if err == nil {
			return *offer, nil
		}

		errs = append(errs, err)
	}

	if len(errs) > 0 {
		return nil, fmt.Errorf("failed to ask release %s for its hooks: %w: %w", release, segue.ErrRetry, errors.Join(errs...))
	}

	return make(Offer), nil
}

// MayRunBeforeMove reports whether [Service.Prepare] may wait for a hook: one that is due already, or the release's before_move.
func (s *Service) MayRunBeforeMove(ctx context.Context, release string) bool {
	offer, err := s.offerOf(ctx, release)
	_, has := offer[admin.BeforeMove]

	s.Cluster.Table(func(t *ownership.Table) { has = has || Busy(t) != "" })

	return has || err != nil
}

// Prepare schedules the hooks of the rollout that is about to start and waits for its before_move
// hook. It returns why that hook failed, "" if the rollout may start. While a hook is running, the
// error matches [segue.ErrRetry].
func (s *Service) Prepare(ctx context.Context, revision segue.Revision, start *ownership.RolloutStart) (failure string, err error) {
	if start.Undoes != 0 {
		s.prepareUndo(ctx, revision, start)

		return "", nil
	}

	offer, err := s.offerOf(ctx, start.To)
	if err != nil {
		return "", err
	}

	if err := s.awaitIdle(ctx); err != nil {
		return "", err
	}

	if err := s.schedule(ctx, revision, start, offer); err != nil {
		return "", err
	}

	if _, ok := offer[admin.BeforeMove]; !ok || releasename.SameVersion(start.From, start.To) {
		return "", nil
	}

	if err := s.awaitIdle(ctx); err != nil {
		return "", err
	}

	var r record

	s.Cluster.Table(func(t *ownership.Table) { r, _ = readRecord(t, revision, admin.BeforeMove) })

	switch {
	case r.Release != start.To || r.open():
		return "", fmt.Errorf("hook before_move of release %s has not run yet: %w", start.To, segue.ErrRetry)
	case r.State != admin.HookSucceeded:
		return "hook before_move failed: " + r.Error, nil
	}

	return "", nil
}

// prepareUndo schedules the after_rollback hook of the release that is being undone. No hook may block an undo, so
// a failure is only logged.
func (s *Service) prepareUndo(ctx context.Context, revision segue.Revision, start *ownership.RolloutStart) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()

	offer, err := s.offerOf(ctx, start.From)
	if err == nil {
		err = s.schedule(ctx, revision, start, offer)
	}

	if err != nil {
		s.Log.WarnContext(ctx, "undoing a rollout without its after_rollback hook", "err", err)
	}
}

func (s *Service) schedule(ctx context.Context, revision segue.Revision, start *ownership.RolloutStart, offer Offer) error {
	var list []record

	s.Cluster.Table(func(t *ownership.Table) {
		if revision == t.NextRevision() {
			list = plan(t, start, offer)
		}
	})

	for i := range list {
		if err := s.write(ctx, &list[i]); err != nil {
			return err
		}
	}

	return nil
}

func (s *Service) awaitIdle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()

	var busy string

	err := s.Cluster.Until(ctx, func(t *ownership.Table) bool {
		busy = Busy(t)

		return busy == ""
	})
	if err != nil {
		return fmt.Errorf("%s: %w", busy, segue.ErrRetry)
	}

	return nil
}

// Retry makes the failed hook of an ended rollout run again, with the same idempotency key. It
// reports false if there is none that may still run.
func (s *Service) Retry(ctx context.Context, revision segue.Revision) (bool, error) {
	var failed *record

	s.Cluster.Table(func(t *ownership.Table) {
		for _, hook := range [...]admin.Hook{admin.AfterFinalize, admin.AfterRollback} {
			r, _ := readRecord(t, revision, hook)
			if when, _ := timingOf(t, &r); r.State == admin.HookFailed && (when == due || when == early) {
				failed = &r
			}
		}
	})

	if failed == nil {
		return false, nil
	}

	failed.State = admin.HookPending
	failed.Attempts = 0
	failed.Ended = 0
	failed.Error = ""

	return true, s.write(ctx, failed)
}
