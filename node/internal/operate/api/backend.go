package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/keyscan"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/archive"
	"github.com/segue-cluster/segue/node/internal/operate/sampler"
	"github.com/segue-cluster/segue/node/internal/operate/unblock"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/operator"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// Backend implements the admin API.
type Backend struct {
	httpapi.Rewriter

	Name      segue.NodeName
	Cluster   *cluster.Cluster
	Kinds     map[string]*kind.Kind // by name, without aliases
	Names     kind.Names
	Host      *host.Host
	Operator  *operator.Service
	Stats     *turnstats.Stats
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Router    *router.Router
	Caller    httpapi.Caller
	Scanner   *keyscan.Scanner
	Outbox    *outbox.Service
	Preflight *preflight.Checker
	Compat    *preflight.Compatibility
	Answers   *preflight.AnswersGate
	Gates     *gates.Evaluator
	Hooks     *hooks.Service
	Archive   *archive.Keeper
	Unblock   *unblock.Service
	Sampler   *sampler.Sampler
	Jobs      job.Runner
	Log       *slog.Logger
	DataDir   string
	Closing   <-chan struct{} // closed when the HTTP listeners are about to close
	Stalls    func() []string // describes the work in the cluster that is not being served

	announced peer.Announcements[turnstats.FaultCounts]
	checks    job.Set[string, struct{}]
	backups   job.Set[string, string]
	backingUp atomic.Pointer[string] // the key of the latest job in backups, while it runs
	plans     job.Set[string, admin.Plan]
}

var _ httpapi.AdminBackend = (*Backend)(nil)

// Position implements [httpapi.Reader].
func (b *Backend) Position() httpapi.Position {
	p := httpapi.Position{}
	b.Cluster.Table(func(t *ownership.Table) { p.Index = t.Index })

	if leader, _, ok := b.Cluster.Leader(); ok {
		p.Leader = b.Peers.NameOf(leader)
	}

	return p
}

// propose carries out a command and waits until this node's table shows it.
func (b *Backend) propose(ctx context.Context, cmd ownership.Command) error {
	r, err := b.Cluster.Propose(ctx, cmd)
	err = errors.Join(err, r.Err())
	if err != nil {
		return err
	}

	return b.awaitApplied(ctx, r.Index, cmd.Type().String())
}

// awaitApplied waits until both this node's table and its handoff driver have applied the Raft log up to index.
func (b *Backend) awaitApplied(ctx context.Context, index uint64, command string) error {
	err := b.Lifecycle.Wait(ctx)
	if err == nil {
		err = b.Lifecycle.Driver().Reached(ctx, index)
	}

	if err != nil {
		return fmt.Errorf("%s: %w: %w", command, segue.ErrOutcomeUnknown, err)
	}

	return nil
}

// Plan implements [httpapi.AdminBackend].
func (b *Backend) Plan(ctx context.Context, r admin.PlanRequest) (admin.Plan, error) {
	to, err := b.resolveTarget(r.To)
	if err != nil {
		return admin.Plan{}, err
	}

	r.To = to

	return awaitChecks(ctx, b.Jobs, &b.plans, r, func(ctx context.Context) (admin.Plan, error) { return b.Preflight.Plan(ctx, r) })
}

// Rehearse implements [httpapi.AdminBackend].
func (b *Backend) Rehearse(
	ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal),
) (admin.Rehearsal, error) {
	to, err := b.resolveTarget(r.To)
	if err != nil {
		return admin.Rehearsal{}, err
	}

	r.To = to

	result, err := b.Preflight.Rehearse(ctx, r, progress)
	if result.Answers != nil {
		b.maskExamples(result.Answers)
	}

	return result, err
}
