package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// partialMark follows the ID of the backup in a staged process, so that a full restore does not mistake it for its own progress.
const partialMark = "/partial"

// A partial is one attempt to restore some processes of a backup into a running cluster. It stages all of them
// before it releases (starts) any, so that no timer or message of a restored process reaches one that is yet to be
// restored. Unlike a full restore, it stores no progress: a later attempt treats a process that is still staged as
// lost, and restores it again.
type partial struct {
	*restore

	selection *selection
	overwrite operator.Presence
	saved     census                 // the selected processes of the backup, if created ones are to be removed
	created   []segue.Address        // the selected processes that the backup lacks, likewise
	removed   map[segue.Address]bool // those of them, once all are deleted
	checked   *check                 // of the preceding dry run; nil if there was none
	losses    losses
	salt      string // yields new IDs for resent messages; see [operator.Rewind]

	// These are guarded by the lock of the restore until all processes are staged.

	taken     map[segue.Address]*taken
	kept      uint64
	conflicts []string // kept processes that conflict with their state in a retained copy
}

// taken is a process that a partial restore overwrites.
type taken struct {
	was    operator.Presence
	staged bool // false if the outcome of staging is unknown
	// reverted is set in a dry run if the process would lose later writes.
	reverted bool

	saved, current byReceiver // IDs of its undelivered messages: in the backup, and in the state that is replaced

	// These are set by [partial.pair].

	together          []string
	resent, withdrawn []handoff.ClientID
}

// newPartial checks the selection, and that the cluster can restore it.
func (r *restore) newPartial(ctx context.Context) (p *partial, err error) {
	p = &partial{restore: r, taken: map[segue.Address]*taken{}, salt: rand.Text()}

	p.overwrite, err = overwriteOf(r.options.Select)
	if err != nil {
		return nil, err
	}

	p.selection, err = newSelection(scopeOf(r.options.Select), r.svc.Names)
	if err != nil {
		return nil, err
	}

	p.losses, err = r.svc.settledLosses(ctx)
	if err == nil && r.options.Select.RemoveCreated {
		err = r.svc.mayRemove(&r.in.Header)
	}

	return p, err
}

func (r *restore) partly(ctx context.Context, progress func(uint64)) (*admin.PartialRestore, error) {
	p, err := r.newPartial(ctx)
	if err != nil {
		return nil, err
	}

	undo, err := p.safeguard(ctx)
	if err != nil {
		return nil, err
	}

	err = p.stageAll(ctx)
	if err == nil && r.options.Select.RemoveCreated { // before the release, since restored processes may create others
		err = p.removeCreated(ctx)
	} else if err == nil {
		err = p.selection.unmatched()
	}

	result := p.result()
	result.Undo, result.NoUndo = undo.ID, undo.Missing

	if r.options.DryRun {
		if err == nil {
			p.remember()
		}

		return result, err
	}

	if err != nil {
		progress = func(uint64) {}
	}

	// Staged processes do not serve, so they are started even if staging failed or the client has disconnected.
	ctx, cancel := r.svc.detach(ctx)
	defer cancel()

	p.pair()

	err = firstError(err, p.releaseAll(ctx, progress))

	r.svc.Log.WarnContext(ctx, "restored processes from a backup", "backup", r.in.Header.ID,
		"recreated", result.Recreated.Count, "replaced", result.Replaced.Count, "removed", result.Removed.Count,
		"conflicts", result.Conflicts.Count, "undo", undo, "complete", err == nil)

	// This erases the cluster's record of the undo, so it follows the log line: the client may never get the result.
	if err == nil && p.overwrite != operator.Lost {
		r.svc.Restored(ctx, r.in.Header.ID)
	}

	if errors.Is(err, segue.ErrProcessLost) {
		err = fmt.Errorf("processes were lost during the restore (%s); run it again: %w", err.Error(), segue.ErrRetry)
	}

	return result, err
}

// stageAll checks and stages the selected processes, and verifies the file.
func (p *partial) stageAll(ctx context.Context) error {
	// Staging requests are not canceled while the node runs: an abandoned one could arrive after the request that releases its
	// process, and leave the process staged.
	detached, cancel := p.svc.detach(ctx)
	defer cancel()

	w := p.svc.window(detached)
	defer w.Stop()

	for saved, err := range p.in.All() {
		err = firstError(err, ctx.Err())
		if err == nil && p.selection.match(saved.Address) {
			if p.options.Select.RemoveCreated && saved.Condition != backupfile.Ended {
				p.saved.add(saved.Address)
			}

			err = startRecord(w, saved, p.take)
		}

		if err != nil {
			return firstError(w.Wait(), err)
		}
	}

	return firstError(w.Wait(), p.refusal())
}

// take checks one process and, unless this is a dry run, stages it.
func (p *partial) take(ctx context.Context, saved backupfile.Process) error {
	record, err := handoff.Sealed{Bytes: saved.Record}.Record(p.svc.Lifecycle.Clock())
	if err != nil {
		return fmt.Errorf("%s: %w: %w", saved.Address, err, segue.ErrBadRequest)
	}

	if saved.Condition == backupfile.Ended && !record.Exists() { // the record has only request IDs for recognizing retries
		return nil
	}

	step := operator.RecoverStep{Overwrite: p.overwrite}
	// The backup has no usable state for this process, so it must not replace an existing one.
	stateless := saved.Condition == backupfile.Ended || saved.Condition == backupfile.Poisoned
	if stateless {
		step.Overwrite = min(step.Overwrite, operator.Absent)
	}

	var from *image.Provenance
	if step.Overwrite == operator.Lost {
		from = p.svc.Images.Retained(saved)
	}

	was, standing, err := p.assess(ctx, saved.Address, from)

	switch {
	case err != nil:
		return fmt.Errorf("failed to check %s: %w", saved.Address, err)
	case standing == image.Outdated && !stateless:
		step.Newer = from
	case was > step.Overwrite:
		p.keep(saved.Address, standing != image.UpToDate)

		return nil
	}

	if readable, err := p.check(ctx, saved); err != nil || (!readable && !p.options.ParkUnreadable) {
		return err
	}

	t := &taken{was: was}

	t.saved, err = savedMessages(&record)
	if err != nil {
		return fmt.Errorf("dead letters of %s: %w: %w", saved.Address, err, segue.ErrBadRequest)
	}

	if !p.options.DryRun {
		t.current, err = p.stage(ctx, saved, step)
	} else if was == operator.Present && p.overwrite == operator.Present {
		t.reverted, err = p.svc.differs(ctx, saved)
	}

	if errors.Is(err, segue.ErrRefused) { // the process was created or written after its presence was checked
		p.keep(saved.Address, step.Newer != nil)

		return nil
	}

	t.staged = err == nil

	p.mu.Lock()
	defer p.mu.Unlock()

	p.taken[saved.Address] = t

	return err
}

// stage stages a process, and returns the undelivered messages that it had until then. They cannot change while it
// is staged.
func (p *partial) stage(ctx context.Context, saved backupfile.Process, q operator.RecoverStep) (byReceiver, error) {
	var reply handoff.Body

	err := retry(ctx, func(ctx context.Context) (err error) {
		q.Step = operator.RestoreStep{Action: operator.Stage, Saved: p.offer(saved)}
		reply, err = p.send(ctx, saved.Address, &q)

		return err
	})
	if err != nil || len(reply.Bytes) == 0 {
		return nil, err
	}

	pending, err := operator.DecodeReply[operator.Pending](reply)
	if err != nil {
		return nil, fmt.Errorf("failed to restore %s: %w", saved.Address, err)
	}

	return currentMessages(pending), nil
}

// assess asks the owner whether a process is lost, absent or present, and how it compares with the saved process, if that
// has a provenance. If saved is nil while only lost processes are restored and the shard has no losses, it returns Present
// without asking.
func (p *partial) assess(
	ctx context.Context, addr segue.Address, saved *image.Provenance,
) (was operator.Presence, standing image.Standing, err error) {
	if saved == nil && p.overwrite == operator.Lost && !p.losses.include(segue.ShardOf(addr, p.svc.Cluster.Shards())) {
		return operator.Present, image.UpToDate, nil
	}

	a, err := p.svc.presence(ctx, addr)
	if err != nil {
		return was, standing, err
	}

	return cmp.Or(a.Presence, operator.Absent), p.svc.standing(addr, a, saved), nil
}

// presence returns the answer of a process to a Staging query, even if the process is lost.
func (s *Service) presence(ctx context.Context, addr segue.Address) (a *operator.BackupReply, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		a, err = s.query(ctx, addr, &operator.BackupQuery{Staging: true})

		return err
	})
	if errors.Is(err, segue.ErrProcessLost) {
		return &operator.BackupReply{Presence: operator.Lost}, nil
	}

	return a, err
}

// Compare asks the owner of a process, once, how it compares with its state in a retained copy.
func (s *Service) Compare(ctx context.Context, addr segue.Address, saved *image.Provenance) (image.Standing, error) {
	a, err := s.query(ctx, addr, &operator.BackupQuery{Staging: true})
	if err != nil {
		return image.UpToDate, err
	}

	return s.standing(addr, a, saved), nil
}

// standing compares the process that answered a Staging query with its state in a retained copy. A process that lost its
// last async writes, or went back in time together with the Raft log, has no provenance. Only its version shows that it
// lacks writes, and it may also have writes that the copy lacks.
func (s *Service) standing(addr segue.Address, a *operator.BackupReply, saved *image.Provenance) image.Standing {
	wentBack := false

	if shard := segue.ShardOf(addr, s.Cluster.Shards()); a.Resumed == nil && saved != nil && a.Ver != 0 && a.Ver < saved.Ver {
		s.Cluster.Table(func(t *ownership.Table) { wentBack = shardstate.MayLackWrites(t, shard) })
	}

	if wentBack {
		return image.Conflicting
	}

	return a.Against(saved)
}

// keep records that a process is left as it is.
func (p *partial) keep(addr segue.Address, conflict bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.kept++

	if conflict {
		p.conflicts = append(p.conflicts, addr.String())
	}
}

func (p *partial) send(ctx context.Context, addr segue.Address, q *operator.RecoverStep) (reply handoff.Body, _ error) {
	q.Step.Backup = p.in.Header.ID + partialMark

	b, err := wire.Marshal(q)
	if err == nil {
		reply, err = p.svc.Router.Write(ctx, addr, handoff.MessageRecover, b)
	}

	if err != nil {
		return reply, fmt.Errorf("failed to restore %s: %w", addr, err)
	}

	return reply, nil
}

// releaseAll starts the staged processes, and returns when they are durable. The failure of one
// does not keep the others from serving.
func (p *partial) releaseAll(ctx context.Context, progress func(uint64)) error {
	var (
		failed   error
		released uint64
	)

	w := p.svc.window(ctx)
	defer w.Stop()

	for addr, t := range p.taken {
		progress(released * p.in.Totals.Processes / uint64(len(p.taken)))
		released++

		_ = w.Go(0, func(ctx context.Context) error { // cannot fail: errors are collected in failed instead
			err := p.releaseOne(ctx, addr, t)

			p.mu.Lock()
			defer p.mu.Unlock()

			failed = firstError(failed, err)

			return nil
		})
	}

	if err := firstError(w.Wait(), failed); err != nil {
		return err
	}

	return firstError(p.svc.flush(ctx), p.svc.noLossSince(ctx, p.losses))
}

func (p *partial) releaseOne(ctx context.Context, addr segue.Address, t *taken) error {
	q := &operator.RecoverStep{Step: operator.RestoreStep{Action: operator.Release, Since: p.since}, Together: t.together}
	q.Rewind = &operator.Rewind{Salt: p.salt, Resent: t.resent, Withdrawn: t.withdrawn}

	return retry(ctx, func(ctx context.Context) error {
		if t.staged {
			if err := p.svc.endQuarantine(ctx, addr); err != nil {
				return err
			}
		}

		if _, err := p.send(ctx, addr, q); !errors.Is(err, segue.ErrNotFound) { // released before, or never staged
			return err
		}

		return nil
	})
}

// endQuarantine records that a quarantined process has a new state. If it stayed listed as lost,
// accepting the loss would reset it.
func (s *Service) endQuarantine(ctx context.Context, addr segue.Address) error {
	var at *ownership.ShardEpoch

	s.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Quarantined {
			if q := &t.Quarantined[i]; q.Process == addr.String() {
				at = &ownership.ShardEpoch{Shard: segue.ShardID(len(t.Shards) + i), Epoch: q.Shard.Epoch}
			}
		}
	})

	if at == nil {
		return nil
	}

	r, err := s.Cluster.Propose(ctx, ownership.ReportLoss{Shard: *at, Reset: true})
	err = errors.Join(err, r.Err())
	if err != nil {
		return fmt.Errorf("failed to end the quarantine of %s (%s): %w", addr, err.Error(), segue.ErrRetry)
	}

	return nil
}

// firstError returns the first of errs that is not nil.
func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}

	return nil
}
