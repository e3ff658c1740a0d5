package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/manual"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// Rollouts implements [httpapi.Reader].
func (b *Backend) Rollouts() []admin.Rollout {
	var list []admin.Rollout

	b.Cluster.Table(func(t *ownership.Table) {
		for i := range slices.Backward(t.Rollouts) {
			list = append(list, rolloutOf(t, &t.Rollouts[i]))
		}
	})

	for i := range list {
		list[i].Opinions = append(list[i].Opinions, b.Gates.Results(list[i].Revision)...)
		list[i].Measurements = b.Gates.Measurements(list[i].Revision)
		b.explainWait(&list[i].RolloutSummary)

		if !list[i].Phase.Ended() {
			list[i].Message = b.Unblock.Explain(list[i].Message)
		}
	}

	return list
}

// explainWait puts what the gates of a rollout wait for into its message.
func (b *Backend) explainWait(ro *admin.RolloutSummary) {
	if ro == nil {
		return
	}

	if j := b.Gates.Judgement(); ro.Phase == admin.Baking && j.Revision == ro.Revision && j.Holds {
		ro.Message = cmp.Or(ro.Message, "the gates await more data, which extends the bake by up to two minutes")
	}

	ro.Message = cmp.Or(b.awaited(ro), ro.Message)
}

func rolloutOf(t *ownership.Table, ro *ownership.Rollout) admin.Rollout {
	share := rollout.ShareOf(t, ro.To)
	shown := *ro
	shown.To, shown.Message = ro.Target(), ro.Outcome()
	shownGates, message := gates.Redact(&shown)
	r := admin.Rollout{
		Revision: ro.Revision, From: ro.From, To: shown.To, Phase: admin.Phase(ro.Phase.String()), Stage: ro.Stage + 1,
		Message: message, Started: time.UnixMilli(ro.Started), Updated: time.UnixMilli(ro.Updated),
		Share: admin.Share(share), BakeMS: ro.Bake, StageMS: ro.StageTime, Gates: shownGates,
		Undoes: ro.Undoes, Actor: ro.Actor, Reason: ro.Reason, RequestID: ro.Request, Ledger: ledgerOf(&ro.Ledger),
		Aborted: ro.Aborted, AcceptPauseMS: ro.Pace.MaxPause, NoPacing: ro.Pace.Off, Canary: canaryOf(t, ro.Revision, ro.Request),
	}

	r.Ledger.Hooks = hooks.Results(t, ro)
	r.Ledger.Regressions = gates.Regressions(t, ro)
	showAnswers(&r, t, ro)

	if ro.Unstarted {
		r.Reason = "" // a rollout that failed before its first move stores the failure here; Message shows it
	}

	if ro.Automatic() {
		r.Automatic, r.StageMS = true, ro.Auto.StageTime
	}

	if onTrial, _ := placement.ExtendedTrial(t); onTrial == ro && r.Message == "" {
		r.Message = rollout.DescribeTrial(t, ro)
	}

	showStages(&r.RolloutSummary, t, ro)

	if ro.Budget.Set {
		most := int(ro.Budget.Most)
		r.MaxQuarantined, r.OverBudget = &most, admin.OverBudgetPause

		if ro.Budget.Abort {
			r.OverBudget = admin.OverBudgetAbort
		}
	}

	return r
}

func ledgerOf(l *ownership.Ledger) admin.Ledger {
	pauses := l.PauseHistogram()
	out := admin.Ledger{
		Moved: l.Moved, Lost: l.Lost, Shards: l.Shards, Bytes: l.Bytes, Digest: hex.EncodeToString(l.Digest[:]),
		Quarantined:     uint64(l.Stayed()),
		AbortedSessions: l.Aborted, Restarts: l.Restarts, Held: []admin.Held{}, PauseMS: preflight.PauseOf(&pauses),
		Pacing: maps.Clone(l.Pacing),
	}

	for _, h := range l.Held {
		out.Held = append(out.Held, admin.Held(h))
	}

	for _, q := range l.Quarantined {
		out.QuarantinedProcesses = append(out.QuarantinedProcesses, admin.Held(q))
	}

	return out
}

// StartRollout implements [httpapi.AdminBackend].
func (b *Backend) StartRollout(ctx context.Context, r admin.StartRequest) (admin.Rollout, error) {
	list := func(context.Context) ([]admin.Rollout, error) { return b.Rollouts(), nil }
	status := func(context.Context) (admin.Status, error) { return b.Status(), nil }

	return manual.Starter{Begin: b.startRequested, List: list, Status: status}.Start(ctx, r)
}

func (b *Backend) startRequested(ctx context.Context, r admin.StartRequest) (ro admin.Rollout, err error) {
	var (
		repeated bool
		warnings []string
	)

	b.Cluster.Table(func(t *ownership.Table) { _, repeated = t.Requested(r.RequestID) })

	if repeated { // a repeated request returns its rollout without checking the gates again
		r.Gates = nil
	}

	r.To, err = b.resolveTarget(r.To)
	if err != nil {
		return admin.Rollout{}, err
	}

	r.Gates, warnings, err = b.Gates.Prepare(ctx, r.Gates)
	if err != nil {
		return admin.Rollout{}, err
	}

	ro, err = b.startPrepared(ctx, r)
	ro.Warnings = append(ro.Warnings, warnings...)

	return ro, err
}

// startPrepared starts a rollout whose gates [gates.Evaluator.Prepare] has already checked and encrypted.
func (b *Backend) startPrepared(ctx context.Context, r admin.StartRequest) (admin.Rollout, error) {
	// Each repetition of the request would otherwise scan all processes again.
	if err := b.awaitEarlierBackup(ctx, r.To); err != nil {
		return admin.Rollout{}, err
	}

	if err := b.checkStart(ctx, r); err != nil {
		return admin.Rollout{}, err
	}

	stages, err := preflight.StagesOf(r.Stages)
	if err != nil {
		return admin.Rollout{}, err
	}

	req := rollout.Request{
		ID: r.RequestID, To: r.To, Stages: stages, Actor: r.Actor, Reason: r.Reason, Bake: r.BakeMS, StageTime: r.StageMS, Gates: r.Gates,
		Pace: ownership.Pace{MaxPause: r.AcceptPauseMS, Off: r.NoPacing},
	}
	if r.MaxQuarantined != nil {
		req.Budget = ownership.Budget{Set: true, Most: uint32(*r.MaxQuarantined), Abort: r.OverBudget == admin.OverBudgetAbort}
	}

	chosen, err := b.canaryStage(&req, r.Canary)
	if err != nil {
		return admin.Rollout{}, err
	}

	if r.Supersede {
		if err := b.supersede(ctx, req); err != nil {
			return admin.Rollout{}, err
		}
	}

	return b.start(ctx, req, chosen, r.AcceptRestart...)
}

// UndoRollout implements [httpapi.AdminBackend].
func (b *Backend) UndoRollout(ctx context.Context, r admin.UndoRequest) (admin.Rollout, error) {
	var (
		req rollout.Request
		err error
	)

	b.Cluster.Table(func(t *ownership.Table) {
		if ro, again := t.Requested(r.RequestID); again {
			req = rollout.Request{ID: r.RequestID, To: ro.To, Stages: ro.Stages}

			return
		}

		req, err = rollout.Undo(t, r.RequestID, r.Actor, r.Reason)
	})

	if err != nil {
		return admin.Rollout{}, err
	}

	// Undoes is 0 for a repeated request, which must return its rollout even if the check now fails. That can
	// happen because the operator's consent to a schema.Restart step ends with the undo.
	if err := b.checkUndo(ctx, req.To); err != nil && req.Undoes != 0 {
		return admin.Rollout{}, err
	}

	return b.start(ctx, req, notes.ChosenShards{})
}

// start evaluates the gate "answers", runs the before_move hook, takes a backup and starts a rollout.
func (b *Backend) start(ctx context.Context, req rollout.Request, chosen notes.ChosenShards, restart ...string) (admin.Rollout, error) {
	var (
		cmd         ownership.RolloutStart
		known, next segue.Revision
		ordering    notes.Ordering
		failure     string
		noBackup    string
		err         error
	)

	compare := slices.Contains(req.Gates, admin.GateAnswers)
	req.Gates = withoutAnswers(req.Gates)

	b.Cluster.Table(func(t *ownership.Table) {
		next = t.NextRevision()
		cmd, known, err = b.startCommand(t, req, "")
	})

	if err == nil && known == 0 {
		ordering, failure = b.Preflight.Order.Plan(ctx, &cmd, req.Auto.Replicas, len(chosen.Canary) > 0, restart)
	}

	if err == nil && known == 0 && failure == "" && compare {
		failure, err = b.passAnswers(ctx, &req, next)
	}

	if err == nil && known == 0 && failure == "" {
		failure, err = b.Hooks.Prepare(ctx, next, &cmd)
	}

	if err == nil && known == 0 && failure == "" && req.Undoes == 0 { // an undo is urgent, and its release is known to work
		noBackup, err = b.backUpBefore(ctx, next, req.To, req.Urgent)
	}

	if err == nil && known == 0 && failure == "" {
		err = errors.Join(b.chooseFirstStage(ctx, req, next, chosen), b.Preflight.AcceptRestarts(ctx, req.To, next, restart),
			b.recordOrder(ctx, &req, next, ordering))
	}

	if err != nil {
		return admin.Rollout{}, err
	}

	revision, err := b.Begin(ctx, func(t *ownership.Table) (ownership.RolloutStart, segue.Revision, error) {
		cmd, known, err := b.startCommand(t, req, failure)
		if err == nil && known == 0 {
			err = stillNext(t, next, req.ID, failure == "" && len(chosen.Canary) > 0)
		}

		return cmd, known, err
	})

	switch {
	case err != nil:
		return admin.Rollout{}, err
	case failure != "":
		return admin.Rollout{}, fmt.Errorf("rollout %d moved nothing: %s: %w", revision, failure, segue.ErrRefused)
	}

	r, err := b.rollout(ctx, revision, func(*ownership.Rollout) bool { return true })
	r.Warnings = b.Preflight.Warnings(ctx, r.From, r.To)

	if noBackup != "" {
		r.Warnings = append(r.Warnings, "no backup was taken before this rollout: "+noBackup)
	}

	if a := r.Ledger.Answers; a != nil && a.Verdict == admin.AnswersNoData {
		r.Warnings = append(r.Warnings, "gate answers: "+a.Summary)
	}

	return r, err
}

// stillNext returns an error if another start has taken the revision for which hooks and a canary were recorded.
func stillNext(t *ownership.Table, next segue.Revision, request string, hasCanary bool) error {
	if t.NextRevision() != next || (hasCanary && canaryOf(t, next, request) == nil) {
		return fmt.Errorf("rollout %d started in the meantime: %w", next, segue.ErrRetry)
	}

	return nil
}

// startCommand returns the command that starts a rollout or, for a repeated request, the revision of its rollout.
// If failure is not empty, the command only records a failed rollout, and moves nothing.
func (b *Backend) startCommand(
	t *ownership.Table, req rollout.Request, failure string,
) (cmd ownership.RolloutStart, known segue.Revision, err error) {
	if ro, again := t.Requested(req.ID); again {
		return cmd, ro.Revision, nil
	}

	if req.Stale(t) {
		return cmd, 0, fmt.Errorf("another rollout started in the meantime: %w", segue.ErrRetry)
	}

	cmd, err = rollout.Start(t, req, b.Lifecycle.Time().UnixMilli())
	if failure != "" {
		cmd = cmd.Unstarted(failure)
	}

	return cmd, 0, err
}

// Begin proposes the rollout that decide derives from the table, unless decide returns a known revision. If
// another rollout starts first, Begin calls decide again with the updated table.
func (b *Backend) Begin(
	ctx context.Context, decide func(t *ownership.Table) (cmd ownership.RolloutStart, known segue.Revision, err error),
) (segue.Revision, error) {
	for {
		var (
			cmd   ownership.RolloutStart
			known segue.Revision
			err   error
		)

		b.Cluster.Table(func(t *ownership.Table) { cmd, known, err = decide(t) })

		if err != nil || known != 0 {
			return known, err
		}

		r, err := b.Cluster.Propose(ctx, cmd)
		err = errors.Join(err, r.Err())
		if err == nil {
			return r.Revision, nil
		}

		if refused, ok := errors.AsType[*ownership.RefusedError](err); !ok || refused.Refusal != ownership.RefusedRollout {
			return 0, err
		}

		if late := b.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Index >= r.Index }); late != nil {
			return 0, err
		}
	}
}

// rollout waits until the rollout in this node's table satisfies shown, and returns it.
func (b *Backend) rollout(
	ctx context.Context, revision segue.Revision, shown func(*ownership.Rollout) bool,
) (admin.Rollout, error) {
	var r admin.Rollout

	err := b.Cluster.Until(ctx, func(t *ownership.Table) bool {
		ro, ok := t.Rollout(revision)
		ok = ok && shown(ro)
		if ok {
			r = rolloutOf(t, ro)
		}

		return ok
	})
	if err != nil {
		return admin.Rollout{}, fmt.Errorf("rollout %d: %w: %w", revision, segue.ErrOutcomeUnknown, err)
	}

	return r, nil
}
