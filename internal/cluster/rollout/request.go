package rollout

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// A Request asks for a rollout. Texts are at most [ownership.MaxTextLen] bytes.
type Request struct {
	ID        string  // makes a repeated request harmless; required
	To        string  // release; required
	From      string  // release that stored the state, if none of its nodes remains; else ""
	Stages    []uint8 // percent of all shards, rising, the last is 100; nil: [DefaultStages]
	Actor     string
	Reason    string
	Undoes    segue.Revision // 0: none
	Bake      int64          // how long the former owners stay mirrors, in milliseconds; 0: no bake
	Budget    ownership.Budget
	Pace      ownership.Pace
	Gates     []string // in the syntax of package gate, at most [ownership.MaxGates]
	StageTime int64    // wait between stages, in milliseconds, or [ownership.StageHold]; 0: none
	Urgent    bool     // the source release has crashed or hangs, so the rollout waits for no backup

	// Auto is zero unless the target's nodes drive the rollout. ID is then its RequestID.
	Auto ownership.Automatic
}

// Stale reports whether r requests an automatic rollout whose revision is no longer the next one.
func (r Request) Stale(t *ownership.Table) bool {
	return r.Auto.Revision != 0 && r.Auto.Revision != t.NextRevision()
}

// Start returns the command that starts a rollout. A request that was already accepted yields
// the same command, which the table answers with the original revision.
//
// Errors match [segue.ErrBadRequest] for an invalid request, [segue.ErrRefused] if the
// cluster's state forbids it, and [segue.ErrNotFound] if no node of the release can take
// shards.
func Start(t *ownership.Table, r Request, at int64) (ownership.RolloutStart, error) {
	stages := r.Stages
	if len(stages) == 0 {
		stages = DefaultStages()
	}

	if err := r.validate(stages); err != nil {
		return ownership.RolloutStart{}, err
	}

	start := ownership.RolloutStart{
		Request: r.ID, To: r.To, Stages: slices.Clone(stages), Undoes: r.Undoes, Actor: r.Actor, Reason: r.Reason, At: at,
		Budget: r.Budget, Bake: r.Bake, Pace: r.Pace, StageTime: r.StageTime,
		Gates: r.Gates,
	}

	if ro, again := t.Requested(r.ID); again {
		start.From = ro.From

		return start, nil
	}

	if ro, busy := t.Active(); busy && !ro.UndoneBy(&start) {
		way := "abort it or wait for it to finish"

		switch ro.Phase { //nolint:exhaustive // the default advice fits the other phases
		case ownership.Paused:
			way = "resume or abort it"
		case ownership.Baking:
			way = "finalize it, undo it or wait for its bake period to end"
		}

		return ownership.RolloutStart{}, fmt.Errorf("rollout %d to release %s is %s; %s, or supersede it: %w",
			ro.Revision, ro.To, ro.Phase, way, segue.ErrRefused)
	}

	if !hosted(t, r.To) {
		return ownership.RolloutStart{}, unhosted(t, r.To)
	}

	if r.From != "" {
		start.From = r.From

		return start, nil
	}

	from, err := origin(t, r.To)
	start.From = from

	return start, err
}

// unhosted returns the error for a release without a node that can take shards.
func unhosted(t *ownership.Table, release string) error {
	return fmt.Errorf("no node of release %q can take shards (available releases: %q); start one and retry: %w",
		release, placement.Releases(t), segue.ErrNotFound)
}

// Undo returns the request that reverts, in one stage, the last rollout that is completed,
// baking or failed. Rolled-back rollouts are skipped. Undoing an undo rolls forward again.
// Errors match [segue.ErrRefused].
func Undo(t *ownership.Table, id, actor, reason string) (Request, error) {
	for _, ro := range slices.Backward(t.Rollouts) {
		switch {
		case !ro.Phase.Ended() && ro.Phase != ownership.Baking:
			return Request{}, fmt.Errorf("rollout %d is %s; use abort to roll it back: %w", ro.Revision, ro.Phase, segue.ErrRefused)
		case ro.Phase != ownership.RolledBack:
			return Request{
				ID: id, To: ro.From, Stages: []uint8{100}, Actor: actor, Reason: reason, Undoes: ro.Revision,
			}, nil
		}
	}

	return Request{}, fmt.Errorf("nothing to undo: no rollout has moved any shards: %w", segue.ErrRefused)
}

// Abort returns the command that rolls a rollout back. All shards then return to the source
// release in one stage. The time is in Unix milliseconds.
//
// Errors match [segue.ErrNotFound] for a revision that is not in the history,
// [segue.ErrRefused] if the rollout has ended, is already rolling back or has no node to
// return to, and [segue.ErrBadRequest] for a reason that is too long.
func Abort(t *ownership.Table, revision segue.Revision, reason string, at int64) (ownership.RolloutAdvance, error) {
	none := ownership.RolloutAdvance{}

	if len(reason) > ownership.MaxTextLen {
		return none, fmt.Errorf("the reason has %d bytes, at most %d are allowed: %w",
			len(reason), ownership.MaxTextLen, segue.ErrBadRequest)
	}

	ro, ok := t.Rollout(revision)

	switch {
	case !ok:
		return none, fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
	case ro.Phase == ownership.Completed:
		return none, fmt.Errorf("rollout %d is completed; use undo to roll it back: %w", revision, segue.ErrRefused)
	case ro.Phase.Ended():
		return none, fmt.Errorf("rollout %d has ended as %s: %w", revision, ro.Phase, segue.ErrRefused)
	case ro.Back():
		return none, fmt.Errorf("rollout %d is already %s: %w", revision, ro.Phase, segue.ErrRefused)
	}

	owned := slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return t.Members[s.Owner].Release == ro.To })
	if owned && !hosted(t, ro.From) {
		return none, fmt.Errorf("no node of release %s can take shards back; start one, or let rollout %d continue: %w",
			ro.From, revision, segue.ErrRefused)
	}

	return ownership.RolloutAdvance{
		Revision: revision, FromPhase: ro.Phase, FromStage: ro.Stage, Phase: ownership.Aborting, Stage: ro.Stage, Message: reason, At: at,
	}, nil
}

// leave returns the command for an operator's request to move a rollout from one phase to another.
func leave(t *ownership.Table, revision segue.Revision, from, to ownership.Phase, at int64) (ownership.RolloutAdvance, error) {
	ro, ok := t.Rollout(revision)

	switch {
	case !ok:
		return ownership.RolloutAdvance{}, fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
	case ro.Phase != from && ro.Phase == ownership.Baking:
		return ownership.RolloutAdvance{}, fmt.Errorf("rollout %d is baking and all shards have moved; use finalize to end the "+
			"bake period: %w", revision, segue.ErrRefused)
	case ro.Phase != from:
		return ownership.RolloutAdvance{}, fmt.Errorf("rollout %d is %s, not %s: %w", revision, ro.Phase, from, segue.ErrRefused)
	}

	return ownership.RolloutAdvance{
		Revision: revision, FromPhase: ro.Phase, FromStage: ro.Stage, Phase: to, Stage: ro.Stage, At: at,
	}, nil
}

// validate reports all that is wrong with r.
func (r Request) validate(stages []uint8) error {
	var errs []error

	for _, text := range []struct {
		name, value string
		required    bool
	}{{"id", r.ID, true}, {"release", r.To, true}, {"actor", r.Actor, false}, {"reason", r.Reason, false}} {
		if text.required && text.value == "" {
			errs = append(errs, fmt.Errorf("the rollout's %s is missing: %w", text.name, segue.ErrBadRequest))
		}

		if len(text.value) > ownership.MaxTextLen {
			errs = append(errs, fmt.Errorf("the rollout's %s has %d bytes, at most %d are allowed: %w",
				text.name, len(text.value), ownership.MaxTextLen, segue.ErrBadRequest))
		}
	}

	rising := stages[len(stages)-1] == 100
	for i, s := range stages {
		rising = rising && s > 0 && (i == 0 || s > stages[i-1])
	}

	if r.Bake < 0 || r.Bake > MaxBake {
		errs = append(errs, fmt.Errorf("bake period of %d ms must be between 0 and one week: %w", r.Bake, segue.ErrBadRequest))
	}

	if r.StageTime < ownership.StageHold || r.StageTime > MaxStageTime {
		errs = append(errs, fmt.Errorf("stage time of %d ms must be between 0 and one week: %w", r.StageTime, segue.ErrBadRequest))
	}

	if len(r.Gates) > ownership.MaxGates {
		errs = append(errs, fmt.Errorf("%d gates, at most %d are allowed: %w", len(r.Gates), ownership.MaxGates, segue.ErrBadRequest))
	}

	for _, text := range r.Gates {
		_, err := gate.Parse(text)
		if err == nil && len(text) > ownership.MaxTextLen {
			err = fmt.Errorf("gate %.20q... has %d bytes, at most %d are allowed: %w",
				text, len(text), ownership.MaxTextLen, segue.ErrBadRequest)
		}

		errs = append(errs, err)
	}

	if !rising {
		errs = append(errs, fmt.Errorf("stages %v must be positive, increasing, and end at 100: %w", stages, segue.ErrBadRequest))
	}

	return errors.Join(errs...)
}

// origin returns the release that a rollout replaces.
func origin(t *ownership.Table, to string) (string, error) {
	record := rights.Read(t)
	unserved, _ := record.Unserved()
	owners := func(match func(release string) bool) bool {
		return slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return !s.Owner.IsZero() && match(t.Members[s.Owner].Release) })
	}

	switch from := record.Source(to); {
	case from != "" && (unserved > 0 || owners(func(release string) bool { return release != to })):
		return from, nil
	case owners(func(release string) bool { return release != to }):
		return "", fmt.Errorf("release %s is approved, and its shards return to it without a rollout: %w", to, segue.ErrRefused)
	case owners(func(release string) bool { return release == to }):
		return "", fmt.Errorf("release %s already owns every shard: %w", to, segue.ErrRefused)
	}

	return "", fmt.Errorf("no shard has an owner yet: %w", segue.ErrRefused)
}
