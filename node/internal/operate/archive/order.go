package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	// A backup that fails within secondTryWithin is tried once more, on another node if there is one.
	secondTryWithin = time.Minute
	// A backup counts for outcomeLasts while the start of its rollout, or its restore, is repeated. A failure counts for failureLasts.
	outcomeLasts, failureLasts = 10 * time.Minute, 15 * time.Second
	// A scheduled backup follows a failed one after retryAfter. The delay doubles with each further failure, up to maxDoublings times.
	retryAfter   = 15 * time.Minute
	maxDoublings = 5
	// A scheduled backup is overdue after two intervals and overdueAfter.
	overdueAfter = 10 * time.Minute
)

var (
	errNotKept = errors.New("no node keeps backups; start them with a data directory, and without --volatile or --backup-keep off")
	errYielded = errors.New("a rollout or restore needs a backup first")
)

// BeforeRollout has a node of a release take a backup before the rollout to that release, unless their backups are off. If the rollout
// must wait for another attempt, the error says why. Otherwise missing says why it goes ahead without a backup, or is "". It calls
// progress with the number of processes so far.
func (k *Keeper) BeforeRollout(ctx context.Context, revision segue.Revision, to string, progress func(uint64)) (missing string, _ error) {
	o := &Order{Key: fmt.Sprint("rollout ", revision, " ", to), Occasion: rolloutOccasion(revision, to)}

	result, known := k.outcome(revision, to)

	switch {
	case known:
	case k.skipped():
		result = Progress{Failure: skippedByOperator}
		k.record(ctx, o, result)
	case !k.completeEarly(ctx, o.Occasion, progress):
		result = k.take(ctx, o, progress, func(s *survey) []*holder { return s.takers(func(h *holder) bool { return h.Release == to }) })
	}

	return result.Failure, k.holdUp(result)
}

// outcome returns the recent outcome of the backup before a rollout, or the zero value.
func (k *Keeper) outcome(revision segue.Revision, to string) (_ Progress, known bool) {
	last, lasts := notes.Backups.Current(k.Cluster).Value, outcomeLasts
	if last.Failure != "" {
		lasts = failureLasts
	}

	if last.Rollout != revision || last.To != to || k.Lifecycle.Time().Sub(time.UnixMilli(last.At)) >= lasts {
		return Progress{}, false
	}

	return Progress{Failure: last.Failure, Down: last.Down}, true
}

// BeforeRestore takes a backup of the processes that a restore may replace, and returns its ID.
func (k *Keeper) BeforeRestore(ctx context.Context, scope *backupfile.Scope) (string, error) {
	o := &Order{Key: rand.Text(), Occasion: backupfile.Occasion{Reason: string(admin.BeforeRestore)}, Scope: *scope}

	result := k.take(ctx, o, func(uint64) {}, func(s *survey) []*holder {
		self := func(h *holder) bool { return h.Node == k.Cluster.ID() }

		return append(s.takers(self), s.takers(func(h *holder) bool { return !self(h) })...)
	})

	switch {
	case result.Taken != "":
		return result.Taken, nil
	case result.Failure == "":
		return "", errNotKept
	}

	return "", errors.New(result.Failure)
}

// take has the first of some nodes take a backup, and reports a failure. The result is zero if backups are off.
func (k *Keeper) take(ctx context.Context, o *Order, progress func(uint64), takers func(*survey) []*holder) Progress {
	began := time.Now()

	result, failed := k.try(ctx, o, progress, takers, segue.NodeID{})
	if result.Failure == "" || result.Yielded {
		return result
	}

	if time.Since(began) < secondTryWithin && !k.held() && k.overtaken(&o.Occasion) == nil && ctx.Err() == nil {
		again := *o
		again.Key += " again"

		second, _ := k.try(ctx, &again, progress, takers, failed)
		result = cmp.Or(second, result)
	}

	// Nothing is reported if another node has gone ahead, or the caller has left.
	if result.Failure != "" && k.overtaken(&o.Occasion) == nil && ctx.Err() == nil {
		k.Log.ErrorContext(ctx, "failed to take a backup", "reason", o.Occasion.Reason, "err", result.Failure)
		k.record(ctx, o, result)
	}

	return result
}

// try gives an order to the first of some nodes, if possible not to one that has failed. The result is zero if backups are off.
func (k *Keeper) try(
	ctx context.Context, o *Order, progress func(uint64), takers func(*survey) []*holder, failed segue.NodeID,
) (_ Progress, taker segue.NodeID) {
	s := k.survey(ctx)

	if candidates := takers(s); len(candidates) > 0 {
		for _, h := range s.where(func(h *holder) bool { return h.Scheduled && o.Occasion.Reason != string(admin.Scheduled) }) {
			_, _ = k.ask(ctx, h.Node, &Request{Yield: true}) // otherwise the order waits for that backup
		}

		first := candidates[max(slices.IndexFunc(candidates, func(h *holder) bool { return h.Node != failed }), 0)]

		return k.await(ctx, first, o, progress), first.Node
	}

	if silent := s.silent(o.Occasion.To); len(silent) > 0 && (k.Keep > 0 || k.Status() != nil) {
		return Progress{Failure: wire.Clip("no answer came from "+strings.Join(silent, ", ")+"; check --backup-dir", maxFailure)}, taker
	}

	return Progress{}, taker
}

// await repeats an order until it has an outcome.
func (k *Keeper) await(ctx context.Context, taker *holder, o *Order, progress func(uint64)) Progress {
	for {
		a, err := k.ask(ctx, taker.Node, &Request{Take: o})
		if err == nil {
			err = ctx.Err()
		}

		switch {
		case err != nil:
			return Progress{Failure: wire.Clip("failed to reach the node that takes it: "+err.Error(), maxFailure)}
		case a.Progress.Failure != "":
			return Progress{Failure: taker.Name + ": " + a.Progress.Failure, Yielded: a.Progress.Yielded, Down: a.Progress.Down}
		case a.Progress.Taken != "":
			return a.Progress
		}

		progress(a.Progress.Copied)
	}
}

// schedule takes a backup whenever one is due, if this node is the most suitable.
func (k *Keeper) schedule(ctx context.Context) {
	for clock.Pause(ctx, tick) && !k.Lifecycle.Draining.Load() {
		if s := k.latest.Load(); s == nil || !k.due(s) || !k.due(k.survey(ctx)) {
			continue
		}

		o := &Order{Key: rand.Text(), Occasion: backupfile.Occasion{Reason: string(admin.Scheduled)}}
		if k.take(ctx, o, func(uint64) {}, k.schedulers).Taken == "" { // the Raft log may lack that failure
			clock.Pause(ctx, k.retryDelay(0))
		}
	}
}

func (k *Keeper) retryDelay(repeats int) time.Duration {
	delay := retryAfter << min(max(repeats, 0), maxDoublings)

	return min(cmp.Or(k.Every, delay), delay)
}

// schedulers returns the nodes that have the same interval as this one.
func (k *Keeper) schedulers(s *survey) []*holder {
	return s.takers(func(h *holder) bool { return h.Every == k.Every })
}

func (k *Keeper) due(s *survey) bool {
	if first := k.schedulers(s); len(first) == 0 || first[0].Node != k.Cluster.ID() {
		return false
	}

	if slices.ContainsFunc(s.holders, func(h holder) bool { return h.Scheduled }) {
		return false
	}

	now, last := k.Lifecycle.Time(), notes.Backups.Current(k.Cluster).Value
	if since := now.Sub(time.UnixMilli(last.At)); last.Failure != "" {
		return since >= k.retryDelay(last.Repeats)
	} else if since < k.Every && (len(s.unreachable) > 0 || since < surveyEvery) { // the survey may lack the latest backup
		return false
	}

	return k.Every > 0 && now.Sub(s.newest().Started) >= k.Every
}

// Status summarizes the latest survey. It returns nil if no node takes backups.
func (k *Keeper) Status() *admin.BackupStatus {
	s := k.latest.Load()
	if s == nil {
		return nil
	}

	keepers := s.where(func(h *holder) bool { return h.Keeps })
	if len(keepers) == 0 {
		return nil
	}

	var every time.Duration
	for _, h := range keepers {
		every = max(every, h.Every)
	}

	status := &admin.BackupStatus{IntervalMS: every.Milliseconds()}

	if newest := s.newest(); newest.ID != "" {
		age := max(k.Lifecycle.Time().Sub(newest.Started), time.Millisecond)
		status.Newest, status.Unread = newest.ID, newest.Unread
		status.AgeMS = age.Milliseconds()
		status.Overdue = every > 0 && age > 2*every+overdueAfter
	}

	status.Failure = describeFailure(notes.Backups.Current(k.Cluster).Value)

	return status
}

func describeFailure(o notes.BackupOutcome) string {
	if o.Rollout == 0 || o.Failure == "" {
		return o.Failure
	}

	return fmt.Sprintf("before rollout %d: %s", o.Rollout, o.Failure)
}
