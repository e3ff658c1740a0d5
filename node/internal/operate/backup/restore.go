package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

const newClusterAdvice = "select processes with --lost, --missing, --key, --prefix, --kind or --all, " +
	"or restore into a new cluster whose nodes start with empty data directories and stores"

// A restore is one pass over a backup. It first stages all processes, and then releases them, which lets them run.
// Its progress is stored in the anchor, the first process of the file: the anchor is staged first, marked as
// committed when all are staged, and released last. After an interruption, a pass through any node therefore knows
// where to resume.
type restore struct {
	svc     *Service
	in      *backupfile.Reader
	options admin.RestoreOptions
	since   int64 // see [operator.RestoreStep]

	anchor  segue.Address
	staging operator.Staging // the anchor's staging status before this pass

	mu         sync.Mutex              // guards the fields below
	unreadable findings                // processes that cannot be served
	ended      findings                // processes of an older major version
	messages   findings                // processes with an unreadable message
	resident   map[segue.NodeID]uint64 // by owner: bytes of the checked processes that cannot leave memory
}

// A CheckRequest asks a node whether its release can read a saved process. It is part of the wire format.
type CheckRequest struct {
	Process string         `msgpack:"a"`
	Saved   operator.Saved `msgpack:"p"`
}

// Restore implements [httpapi.Backups].
func (s *Service) Restore(
	ctx context.Context, in *backupfile.Reader, o admin.RestoreOptions, released func(uint64),
) (admin.Restore, error) {
	if !acquire(ctx, func() bool { return s.restoring.CompareAndSwap(false, true) }) {
		return admin.Restore{}, fmt.Errorf("another restore is running; try again when it has ended: %w", segue.ErrRefused)
	}
	defer s.restoring.Store(false)

	r := &restore{svc: s, in: in, options: o, resident: map[segue.NodeID]uint64{}}

	var result admin.Restore

	err := r.chooseTimers()
	if err != nil {
		return result, err
	}

	if o.Select != nil {
		result.Partial, err = r.partly(ctx, released)
	} else {
		err = r.whole(ctx, released)
	}

	result.Resumed, result.Unreadable = r.staging.Backup != "", r.unreadable.count
	result.Ended = r.ended.count
	result.UnreadableMessages, result.UnreadableMessage = r.messages.count, r.messages.example

	return result, err
}

func (r *restore) chooseTimers() error {
	switch r.options.Timers {
	case "", admin.TimersResume:
		return nil
	case admin.TimersOriginal:
		r.since = r.in.Header.Started.UnixMilli()

		return nil
	}

	return fmt.Errorf("timers is %q; use %s or %s: %w", r.options.Timers, admin.TimersOriginal, admin.TimersResume, segue.ErrBadRequest)
}

// whole restores all processes into an empty cluster.
func (r *restore) whole(ctx context.Context, released func(uint64)) error {
	if !r.in.Header.Scope.All() {
		return fmt.Errorf("the backup has only the processes that a restore changed; use --all to restore those: %w", segue.ErrRefused)
	}

	if lossy := len(r.in.Header.Losses); lossy > 0 && !r.options.AcceptLosses {
		return fmt.Errorf("the backup lacks the lost processes of %d shards, which would start empty; "+
			"use an earlier backup, or allow that with --accept-losses: %w", lossy, segue.ErrRefused)
	}

	if err := r.svc.settle(ctx); err != nil {
		return err
	}

	if err := firstError(r.readAll(ctx), r.refusal()); err != nil || r.options.DryRun || r.anchor == (segue.Address{}) {
		return err
	}

	if err := r.release(ctx, released); err != nil {
		return err
	}

	r.svc.Log.InfoContext(ctx, "restored backup", "backup", r.in.Header.ID, "processes", r.in.Totals.Processes)

	return nil
}

// refusal returns an error if a checked process is unreadable and may not be parked.
func (r *restore) refusal() error {
	if r.unreadable.count == 0 || r.options.ParkUnreadable {
		return nil
	}

	return fmt.Errorf("the cluster's release cannot read %d of the %d processes, such as %s; "+
		"restore into a release that can, or keep them unserved with --park-unreadable: %w",
		r.unreadable.count, r.in.Totals.Processes, r.unreadable.example, segue.ErrRefused)
}

// settle waits until the writes of the restore so far are durable. It fails if the cluster has unaccepted losses.
func (s *Service) settle(ctx context.Context) error {
	lost, err := s.losses(ctx)
	if err != nil {
		return err
	}

	if len(lost.shards) > 0 {
		return fmt.Errorf("the cluster has lost processes of shard %d; %s: %w", lost.shards[0].Shard, newClusterAdvice, segue.ErrRefused)
	}

	return s.flush(ctx)
}

// readAll checks and stages every process, and verifies the file.
func (r *restore) readAll(ctx context.Context) error {
	w := r.svc.window(ctx)
	defer w.Stop()

	for p, err := range r.in.All() {
		switch {
		case err != nil:
		case r.anchor == segue.Address{}:
			err = r.begin(ctx, p)
		case r.staging.Committed:
		default:
			err = startRecord(w, p, r.take)
		}

		if err != nil {
			return err
		}
	}

	if r.anchor == (segue.Address{}) {
		return r.requireEmpty(ctx)
	}

	return w.Wait()
}

// begin finds out whether this pass starts or resumes the restore, and stages the anchor.
func (r *restore) begin(ctx context.Context, anchor backupfile.Process) error {
	r.anchor = anchor.Address

	err := retry(ctx, func(ctx context.Context) error {
		a, err := r.svc.query(ctx, r.anchor, &operator.BackupQuery{Staging: true})
		if err == nil {
			r.staging = a.Staging
		}

		return err
	})

	if err == nil && r.staging.Backup != r.in.Header.ID {
		err = r.requireEmpty(ctx)
	}

	if err != nil || r.staging.Committed {
		return err
	}

	if err := r.take(ctx, anchor); err != nil {
		return err
	}

	return r.svc.settle(ctx)
}

func (r *restore) requireEmpty(ctx context.Context) error {
	for list, err := range r.svc.lists(ctx, nil) {
		if err != nil {
			return err
		}

		if len(list) > 0 {
			return fmt.Errorf("the cluster is not empty: it holds %s; %s: %w", list[0], newClusterAdvice, segue.ErrRefused)
		}
	}

	return nil
}

// take has the owner of a process check it and, unless this is a dry run, stage it.
func (r *restore) take(ctx context.Context, p backupfile.Process) error {
	if _, err := r.check(ctx, p); err != nil || r.options.DryRun {
		return err
	}

	return retry(ctx, func(ctx context.Context) error { return r.step(ctx, p.Address, operator.Stage, r.offer(p)) })
}

// offer returns a saved process for a request: inline or, if large, as a reference that the receiver can fetch
// once. Each attempt therefore needs a new offer.
func (r *restore) offer(p backupfile.Process) operator.Saved {
	return r.svc.Operator.Offer(p.Condition, p.Record)
}

// findings counts the processes that have failed a check.
type findings struct {
	count   uint64
	example string
}

func (f *findings) add(process segue.Address, failure string) {
	if failure != "" {
		f.count++
		f.example = cmp.Or(f.example, fmt.Sprintf("%s (%s)", process, failure))
	}
}

// check asks the owner of a saved process whether its release can read the record. A dry run also fails once the
// processes that one owner would have to keep in memory exceed its capacity.
func (r *restore) check(ctx context.Context, p backupfile.Process) (readable bool, err error) {
	shard := segue.ShardOf(p.Address, r.svc.Cluster.Shards())

	a, err := r.svc.askOwner(ctx, shard, func() *Request {
		return &Request{Check: &CheckRequest{Process: p.Address.String(), Saved: r.offer(p)}}
	})
	if err != nil {
		return false, fmt.Errorf("failed to check %s: %w", p.Address, err)
	}

	var owner segue.NodeID

	r.svc.Cluster.Table(func(t *ownership.Table) { owner = t.Shards[shard].Owner })

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.options.Select != nil { // a partial restore must not replace a running process with an ended one
		a.Unreadable = cmp.Or(a.Unreadable, a.Ended)
	}

	r.ended.add(p.Address, a.Ended)
	r.unreadable.add(p.Address, a.Unreadable)
	r.messages.add(p.Address, a.UnreadableMessage)

	if a.Capacity > 0 && r.options.DryRun {
		r.resident[owner] += uint64(len(p.Record))
		if r.resident[owner] > a.Capacity {
			return false, fmt.Errorf("node %s has %d MiB of memory for processes, and would get more than that of kinds that cannot be "+
				"passivated, such as %s; add nodes, raise the limit or enable durability: %w",
				r.svc.Peers.NameOf(owner), a.Capacity>>20, p.Address.Kind, segue.ErrRefused)
		}
	}

	return a.Unreadable == "", nil
}

func (r *restore) step(ctx context.Context, addr segue.Address, action operator.RestoreAction, saved operator.Saved) error {
	b, err := wire.Marshal(&operator.RestoreStep{Action: action, Backup: r.in.Header.ID, Saved: saved, Since: r.since})
	if err == nil {
		_, err = r.svc.Router.Write(ctx, addr, operator.RestoreMessage, b)
	}

	if err != nil {
		return fmt.Errorf("failed to restore %s: %w", addr, err)
	}

	return nil
}

// apply commits or releases a process.
func (r *restore) apply(ctx context.Context, addr segue.Address, action operator.RestoreAction) error {
	err := retry(ctx, func(ctx context.Context) error { return r.step(ctx, addr, action, operator.Saved{}) })
	// The process is not staged: it has been released already, or was created after the restore.
	if action == operator.Release && errors.Is(err, segue.ErrNotFound) {
		return nil
	}

	return err
}

// releaseOthers starts all processes but the anchor.
func (r *restore) releaseOthers(ctx context.Context, progress func(uint64)) error {
	var released uint64

	w := r.svc.window(ctx)
	defer w.Stop()

	for list, err := range r.svc.lists(ctx, nil) {
		for i := 0; i < len(list) && err == nil; i++ {
			released++

			progress(released)
			if addr := list[i]; addr != r.anchor {
				err = w.Go(0, func(ctx context.Context) error { return r.apply(ctx, addr, operator.Release) })
			}
		}

		if err != nil {
			return err
		}
	}

	return w.Wait()
}

// release commits the restore and starts all processes.
func (r *restore) release(ctx context.Context, progress func(uint64)) error {
	progress(0)

	for _, phase := range []func(context.Context) error{
		func(ctx context.Context) error { return r.apply(ctx, r.anchor, operator.Commit) },
		func(ctx context.Context) error { return r.releaseOthers(ctx, progress) },
		func(ctx context.Context) error { return r.apply(ctx, r.anchor, operator.Release) },
	} {
		if err := r.svc.settle(ctx); err != nil {
			return err
		}

		if err := phase(ctx); err != nil {
			return err
		}
	}

	return r.svc.settle(ctx)
}

func (s *Service) serveCheck(ctx context.Context, q *CheckRequest, a *Response) error {
	addr, err := segue.ParseAddress(q.Process)
	if err != nil {
		return fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	record, err := peer.Fetch(ctx, s.Peers, q.Saved.Record, q.Saved.Offer)
	if err != nil {
		return err
	}

	r, replies, err := handoff.Sealed{Bytes: record}.Open(s.Lifecycle.Clock())
	if err != nil {
		return fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	if q.Saved.Condition == backupfile.Served {
		if why := s.Operator.CheckSaved(addr, r); why != nil {
			a.Unreadable = codec.Clip(why.Error())
		}
	}

	if a.Unreadable == "" && s.Images.Ends(&r) {
		a.Ended = fmt.Sprintf("a Restart step discards state version %d, so the process would end rather than be parked", r.Schema)
	}

	if why := s.Images.CheckMessages(addr, &r, replies.Entries()); why != nil {
		a.UnreadableMessage = codec.Clip(why.Error())
	}

	if !s.Passivates(addr.Kind) {
		a.Capacity = s.Memory.Capacity()
	}

	return nil
}
