package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
)

const (
	// A backup prolongs an outage by at most outageLimit.
	outageLimit = 20 * time.Second
	// The result of a task is kept for resultLasts, for other nodes that wait for it.
	resultLasts = 10 * time.Second
	maxFailure  = 500 // bytes
)

// An Order asks a node to take a backup, and is repeated until that has ended. It is part of the wire format.
type Order struct {
	Key      string              `msgpack:"k"` // orders with the same key share a backup
	Occasion backupfile.Occasion `msgpack:"o"`
	Scope    backupfile.Scope    `msgpack:"s"`
	// Wait begins or prolongs an [early] backup. The first order without it lets that backup complete.
	Wait bool `msgpack:"w,omitempty"`
}

// Progress answers an [Order]. It is part of the wire format.
type Progress struct {
	Copied  uint64 `msgpack:"c"` // processes so far
	Taken   string `msgpack:"t"` // the ID of the complete backup
	Failure string `msgpack:"f"`
	Yielded bool   `msgpack:"y"`           // the failure is that it gave way to another backup
	Down    bool   `msgpack:"d,omitempty"` // the failure is that processes are not served
}

// A task is a backup that this node takes.
type task struct {
	job    backup.Job
	done   chan struct{}
	result Progress // final once done is closed

	// The fields of an early backup.
	opened  chan struct{} // closed once it accepts copies
	proceed func()        // ends its wait
	ordered atomic.Pointer[time.Time]
}

func newTask(o *Order) *task {
	t := &task{done: make(chan struct{}), proceed: func() {}}
	t.job.Occasion, t.job.Scope = o.Occasion, o.Scope
	t.ordered.Store(new(time.Now()))

	if o.Wait {
		until := make(chan struct{})
		t.job.Until, t.proceed = until, sync.OnceFunc(func() { close(until) })
		t.opened = make(chan struct{})
		t.job.Opened = sync.OnceFunc(func() { close(t.opened) })
	}

	return t
}

// tasks holds the running and the recent tasks.
type tasks struct {
	running sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	ctx   context.Context
	byKey map[string]*task // nil once the node stops
}

func (ts *tasks) open(ctx context.Context) { ts.ctx, ts.byKey = ctx, map[string]*task{} }

func (ts *tasks) close() {
	ts.mu.Lock()
	ts.byKey = nil
	ts.mu.Unlock()

	ts.running.Wait()
}

// find returns the task of an order, which it starts if necessary. It returns nil if the node has stopped.
func (ts *tasks) find(o *Order, run func(context.Context, *task)) *task {
	ts.mu.Lock()
	defer ts.mu.Unlock()

	if t := ts.byKey[o.Key]; t != nil || ts.byKey == nil {
		return t
	}

	t := newTask(o)
	ts.byKey[o.Key] = t

	ts.running.Go(func() {
		run(ts.ctx, t)
		close(t.done)
		clock.Pause(ts.ctx, resultLasts)

		ts.mu.Lock()
		defer ts.mu.Unlock()

		delete(ts.byKey, o.Key)
	})

	return t
}

// serveTake waits a moment for the backup of an order.
func (k *Keeper) serveTake(ctx context.Context, o *Order) (Progress, error) {
	if k.Keep == 0 {
		return Progress{}, fmt.Errorf("the node keeps no backups: %w", segue.ErrRefused)
	}

	t := k.tasks.find(o, func(ctx context.Context, t *task) {
		t.job.ID = backup.NewJobID(k.Lifecycle.Time().Time)

		if err := k.write(ctx, t); err != nil {
			down := errors.Is(err, backup.ErrUnanswered) || (k.lacksOwner() && !t.job.DiskFailed())
			t.result = Progress{Failure: wire.Clip(err.Error(), maxFailure), Yielded: errors.Is(err, errYielded), Down: down}
		} else {
			t.result.Taken = t.job.ID

			k.record(ctx, o, t.result)
		}
	})
	if t == nil {
		return Progress{}, segue.ErrStopping
	}

	t.ordered.Store(new(time.Now()))

	opened := t.opened
	if !o.Wait {
		t.proceed()

		opened = nil
	}

	select {
	case <-t.done:
		return t.result, nil
	case <-opened:
	case <-time.After(tick):
	case <-ctx.Done():
	}

	return Progress{Copied: t.job.Copied.Load()}, nil
}

// write takes a backup into this node's directory.
func (k *Keeper) write(ctx context.Context, t *task) error {
	var (
		job     = &t.job
		watcher sync.WaitGroup
		out     *partial
		w       *backupfile.Writer
		f       File
	)

	defer watcher.Wait()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	watcher.Go(func() { cancel(k.watch(ctx, t)) })

	if job.Occasion.Reason == string(admin.Scheduled) || job.Until != nil {
		k.yielding.Store(&cancel)
		defer k.yielding.CompareAndSwap(&cancel, nil)
	}

	watcher.Go(func() {
		select {
		case <-job.Until: // a rollout now waits for it
			k.yielding.CompareAndSwap(&cancel, nil)
		case <-ctx.Done():
		}
	})

	rules := k.retention(k.survey(ctx))

	err := k.Backups.Take(ctx, job, func(ctx context.Context, h backupfile.Header) (_ *backupfile.Writer, err error) {
		var displaced []File

		f = describe(&h)
		if files, _ := k.dir.holdings(); job.Until == nil {
			displaced = rules.displaced(files, &f)
		}

		out, err = k.dir.create(ctx, h.ID, displaced)
		if err == nil {
			w, err = backupfile.NewWriter(out, h)
		}

		return w, err
	})

	if out != nil {
		out.ctx = ctx // that of the backup has ended
		defer out.close()
	}

	// The backup has caught up with the Raft log after its last copy, so a rollout that is unknown here cannot have written to it.
	if err == nil {
		err = k.overtaken(&job.Occasion)
	}

	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}

	f.Processes, f.Unread = w.Totals.Processes, job.Unread.Load()

	return out.publish(&f)
}

// watch returns why a backup must be given up, or nil once ctx ends.
func (k *Keeper) watch(ctx context.Context, t *task) error {
	job := &t.job

	for began := time.Now(); clock.Pause(ctx, tick); {
		switch err := k.overtaken(&job.Occasion); {
		case err != nil:
			return err
		case k.Lifecycle.Draining.Load():
			return errors.New("the node is stopping")
		case job.Waits() && time.Since(*t.ordered.Load()) > earlyLease:
			return errors.New("no rollout has followed the rehearsal")
		case job.Occasion.Reason != string(admin.Scheduled) && k.skipped():
			return errors.New(skippedByOperator)
		case job.Occasion.Rollout != 0 && time.Since(began) > outageLimit && k.held():
			return fmt.Errorf("it takes over %v, and no release serves until the rollout has started", outageLimit)
		}
	}

	return nil
}

// overtaken returns an error if the rollout that a backup must precede has started.
func (k *Keeper) overtaken(o *backupfile.Occasion) (err error) {
	k.Cluster.Table(func(t *ownership.Table) {
		if o.Rollout != 0 && t.NextRevision() > o.Rollout {
			err = fmt.Errorf("rollout %d has started", o.Rollout)
		}
	})

	return err
}

// record writes the outcome of an order to the Raft log.
func (k *Keeper) record(ctx context.Context, o *Order, result Progress) {
	k.amend(ctx, func(next *notes.BackupOutcome) {
		if result.Failure != "" || o.Scope.All() { // a backup of some processes does not make up for a failed one
			if result.Failure == "" || next.Failure == "" {
				next.Repeats = 0
			} else if o.Occasion.Reason == string(admin.Scheduled) {
				next.Repeats++
			}

			next.Rollout, next.To = o.Occasion.Rollout, o.Occasion.To
			next.At, next.Failure = k.Lifecycle.Time().UnixMilli(), result.Failure
			next.Down = result.Down
		}
	})
}

// amend changes the note, which also makes all nodes list their backups.
func (k *Keeper) amend(ctx context.Context, change func(*notes.BackupOutcome)) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	for {
		note := notes.Backups.Current(k.Cluster)
		next := note.Value

		change(&next)

		_, err := note.Update(ctx, k.Cluster, next)
		if err == nil {
			return
		}

		if !clock.Pause(ctx, tick/4) {
			k.Log.WarnContext(ctx, "failed to record the outcome of a backup or restore", "err", err)

			return
		}
	}
}
