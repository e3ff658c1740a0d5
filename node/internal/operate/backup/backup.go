package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// fetchBudget limits the offered records that a backup fetches or holds at a time. Their chunks share a connection with the
// renewals of barriers and leases.
const fetchBudget = 3 * bulk.ChunkSize

// A run is the state of one backup on the node that coordinates it.
type run struct {
	svc  *Service
	job  *Job // nil for an operator's backup
	cut  *cut
	ctx  context.Context
	fail context.CancelCauseFunc

	began  time.Time // by this node's clock; the timers of all records count from then
	losses losses    // losses from before the backup began

	patience time.Duration // for one process

	fetching *semaphore.Weighted // see [fetchBudget]

	writing chan struct{}      // a semaphore for out
	out     *backupfile.Writer // set before cut.awaitSettled lets any copy begin

	batched bool              // set before the first round
	singles chan struct{}     // likewise; a semaphore for the copies that a job does not wait for
	saves   chan *bulk.Window // likewise; holds the window for [Request].Save, except while a batch waits for room in it

	mu     sync.Mutex // guards the fields below
	shards []shardRun
	scope  *selection
}

// shardRun is the progress of one shard.
type shardRun struct {
	copies map[segue.Address]chan struct{} // each is closed when its process is copied or found not to exist
	closed bool                            // no more copies start; a process that is not in copies is left out
}

// Backup implements [httpapi.Backups].
func (s *Service) Backup(ctx context.Context, open func(backupfile.Header) (*backupfile.Writer, error)) error {
	return s.Take(ctx, nil, func(_ context.Context, h backupfile.Header) (*backupfile.Writer, error) { return open(h) })
}

// An Opener returns the writer of a backup. The context ends when the backup does.
type Opener func(context.Context, backupfile.Header) (*backupfile.Writer, error)

// Take waits until a backup can begin, and writes it. The job is nil for an operator's backup. Every backup waits for a job, and
// a job waits a while for an operator's backup.
func (s *Service) Take(ctx context.Context, job *Job, open Opener) error {
	for began := time.Now(); ; {
		opened := false

		err := s.attempt(ctx, job, func(ctx context.Context, h backupfile.Header) (*backupfile.Writer, error) {
			opened = true

			return open(ctx, h)
		})

		waits := errors.Is(err, segue.ErrBusy) || (job != nil && time.Since(began) < Patience)
		if opened || !isRunning(err) || !waits {
			return err
		}

		if !clock.Pause(ctx, renewEvery/4+mathrand.N(renewEvery)) { // two backups that have each raised some barriers must not meet again
			return context.Cause(ctx)
		}
	}
}

func (s *Service) attempt(ctx context.Context, job *Job, open Opener) error {
	var watchdog sync.WaitGroup
	defer watchdog.Wait()

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	r := &run{
		svc: s, job: job, ctx: ctx, fail: fail, patience: Patience,
		fetching: semaphore.NewWeighted(fetchBudget), writing: make(chan struct{}, 1),
	}

	if job != nil {
		r.patience = briefPatience

		watchdog.Go(func() { fail(job.watch(ctx)) })
	}

	header, err := r.prepare()
	if err != nil {
		return firstError(context.Cause(ctx), err)
	}

	other := ""
	claimed := func() bool {
		if current := s.current.Load(); current != nil {
			other = current.cut.backup

			if current.job.Waits() && !job.Waits() {
				current.fail(errDisplaced)
			}
		}

		return s.current.CompareAndSwap(nil, r)
	}

	if !acquire(ctx, claimed) {
		return running(other)
	}

	defer s.current.Store(nil)
	defer r.cut.lower(ctx)

	return r.write(header, open)
}

// prepare returns the header of the backup, without its time.
func (r *run) prepare() (header backupfile.Header, err error) {
	s := r.svc

	if r.job == nil {
		r.losses, err = s.losses(r.ctx)
	} else { // a job may follow a crash at once
		r.losses, err = s.settledLosses(r.ctx)
	}

	if err != nil {
		return header, err
	}

	header = s.header(r.ctx)
	header.Losses = r.losses.shards

	if r.job != nil {
		header.ID = r.job.ID
		header.Occasion, header.Scope = r.job.Occasion, r.job.Scope
	}

	r.cut, r.shards = newCut(s, header.ID, r.job), make([]shardRun, s.Cluster.Shards())
	r.scope, err = newSelection(&header.Scope, s.Names)

	return header, err
}

// write raises the barriers, and writes all processes.
func (r *run) write(header backupfile.Header, open Opener) (err error) {
	s := r.svc

	if err := r.cut.confirm(r.ctx); err != nil {
		return err
	}

	r.began, header.Started = time.Now(), s.Lifecycle.Time().UTC()

	err = r.job.onDisk(func() (err error) {
		r.out, err = open(r.ctx, header)

		return err
	})
	if err != nil {
		return err
	}

	r.cut.publish()

	if err := r.copyAll(); err != nil {
		return err
	}

	if err := errors.Join(r.cut.confirm(r.ctx), explainLoss(s.noLossSince(r.ctx, r.losses))); err != nil {
		return err
	}

	s.Log.InfoContext(r.ctx, "wrote backup", "backup", header.ID, "processes", r.out.Totals.Processes, "bytes", r.out.Totals.Bytes)

	return r.out.Close()
}

func (s *Service) header(ctx context.Context) backupfile.Header {
	h := backupfile.Header{ID: rand.Text(), Expected: s.Expected(ctx)}

	s.Cluster.Table(func(t *ownership.Table) {
		h.Cluster, h.ClusterID = t.Cluster, segue.NodeID(t.ID).String()

		holders, approved := rights.Holders(t), rights.Read(t).Approved()

		for _, shard := range t.All() {
			release := t.Members[shard.Owner].Release
			if holders[shard.Owner] { // its release has not written the state
				release = approved
			}

			if release != "" && !slices.Contains(h.Releases, release) {
				h.Releases = append(h.Releases, release)
			}
		}
	})

	slices.Sort(h.Releases)

	return h
}

// copyAll copies every shard. Nothing writes to the backup after it has returned.
func (r *run) copyAll() error {
	var maintainer sync.WaitGroup

	stop := make(chan struct{})

	maintainer.Go(func() {
		if err := r.cut.maintain(r.ctx, stop); err != nil {
			r.fail(err)
		}
	})

	r.awaitFeed()

	if err := r.copyShards(); err != nil {
		r.fail(explainLoss(err))
	}

	for shard := range segue.ShardID(len(r.shards)) {
		r.closeShard(shard)
	}

	close(stop)
	maintainer.Wait()

	return context.Cause(r.ctx)
}

// closeShard lets no more copies of a shard's processes start, and waits for the running ones. Those were
// requested by a node's [Barrier], which delays a message until its sender and receiver are copied.
func (r *run) closeShard(id segue.ShardID) {
	r.mu.Lock()
	s := &r.shards[id]
	s.closed = true
	r.mu.Unlock()

	for _, done := range s.copies { // the map no longer changes
		<-done
	}

	r.mu.Lock()
	s.copies = nil
	r.mu.Unlock()
}

// start starts the copy of a process if necessary. It returns a channel that is closed when the copy has ended, or nil if there is none.
//
// If the caller has the process's reply already, start uses it unless a copy has started. The reply is then still
// consistent, because no message from or to the process is delivered before its copy starts.
func (r *run) start(addr segue.Address, reply *operator.BackupReply) <-chan struct{} {
	done := make(chan struct{})
	if other, claimed := r.claim(addr, done); !claimed {
		return other
	}

	go func() {
		defer close(done)

		err := r.tolerate(addr, r.copyOne(addr, reply))
		if err != nil && r.job != nil {
			err = r.skip(addr, err)
		}

		if err != nil {
			r.fail(explainLoss(fmt.Errorf("failed to copy %s: %w", addr, err)))
		}
	}()

	return done
}

// claim lets the caller copy a process, and close done afterwards. Otherwise it returns the channel of an earlier copy, or nil.
func (r *run) claim(addr segue.Address, done chan struct{}) (other <-chan struct{}, claimed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := &r.shards[segue.ShardOf(addr, uint32(len(r.shards)))]
	if s.copies[addr] != nil || s.closed || !r.scope.match(addr) {
		return s.copies[addr], false
	}

	if s.copies == nil {
		s.copies = map[segue.Address]chan struct{}{}
	}

	s.copies[addr] = done

	return nil, true
}

// await is like [run.start], and waits for the copy. The copy continues if ctx ends.
func (r *run) await(ctx context.Context, addr segue.Address, reply *operator.BackupReply) error {
	if done := r.start(addr, reply); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	return context.Cause(r.ctx)
}

func (r *run) copyOne(addr segue.Address, reply *operator.BackupReply) error {
	if err := r.awaitSettled(addr); err != nil {
		return err
	}

	if reply == nil {
		var err error

		reply, err = r.query(addr, &operator.BackupQuery{})
		if err != nil {
			return err
		}
	}

	if offer := reply.Saved.Offer; offer != nil {
		cost := fetchCost(offer.Size)
		if r.fetching.Acquire(r.ctx, cost) != nil {
			return context.Cause(r.ctx)
		}
		defer r.fetching.Release(cost)
	}

	return r.save(addr, reply)
}

// awaitSettled waits until a process may be copied. A job waits no longer than for an answer.
func (r *run) awaitSettled(addr segue.Address) error {
	if r.job == nil || r.cut.settled(addr) {
		return r.cut.awaitSettled(r.ctx, addr)
	}

	ctx, cancel := context.WithTimeout(r.ctx, r.patience)
	defer cancel()

	return r.cut.awaitSettled(ctx, addr)
}

// query repeats a query for as long as the backup waits for one process.
func (r *run) query(addr segue.Address, q *operator.BackupQuery) (reply *operator.BackupReply, err error) {
	err = retryFor(r.ctx, r.patience, func(ctx context.Context) error {
		reply, err = r.svc.queryWithin(ctx, r.patience, addr, q)

		return err
	})

	return reply, err
}

// fetchCost returns an offered record's share of [fetchBudget]. A fetch always has one chunk in flight, even on a congested
// link. Large records cost more, which limits the coordinator's memory.
func fetchCost(size int) int64 {
	const heldPerByte = 8

	return int64(min(max(min(size, bulk.ChunkSize), size/heldPerByte, 0), fetchBudget))
}

// save fetches the record of a reply and adds it to the backup.
func (r *run) save(addr segue.Address, reply *operator.BackupReply) error {
	var (
		condition backupfile.Condition
		parts     [][]byte
	)

	err := retryFor(r.ctx, r.patience, func(ctx context.Context) (err error) {
		a := reply
		reply = nil // its offer may expire

		if a == nil {
			a, err = r.svc.queryWithin(ctx, r.patience, addr, &operator.BackupQuery{})
		}

		if err != nil {
			return err
		}

		copied := time.Since(r.began)

		condition = a.Saved.Condition

		record, err := r.fetch(ctx, a.Saved)
		if err == nil && a.Outbox {
			record, err = r.svc.Images.EditOutbox(record, r.undelivered)
		}

		if err == nil && len(record) > 0 {
			parts, err = image.Backdate(record, copied)
		}

		return err
	})
	if err != nil {
		return err
	}

	if r.job != nil {
		r.job.steps.Add(1)
		r.job.Copied.Add(1)
	}

	return r.add(addr, condition, parts...)
}

func (r *run) fetch(ctx context.Context, saved operator.Saved) ([]byte, error) {
	if r.job != nil && saved.Offer != nil {
		r.job.fetching.Add(1)
		defer r.job.fetching.Add(-1)
	}

	return r.svc.fetch(ctx, saved)
}

// add writes a process, if it has a record. An error ends the backup.
func (r *run) add(addr segue.Address, c backupfile.Condition, record ...[]byte) error {
	if len(record) == 0 {
		return nil
	}

	r.writing <- struct{}{}
	defer func() { <-r.writing }()

	err := r.job.onDisk(func() error { return r.out.AddParts(addr, c, record...) })
	if err != nil {
		r.fail(err)
	}

	return err
}

// undelivered removes the messages that their receivers already have.
func (r *run) undelivered(outbox []handoff.Outgoing) ([]handoff.Outgoing, error) {
	byReceiver := map[string][]handoff.ClientID{}
	for i := range outbox {
		byReceiver[outbox[i].To] = append(byReceiver[outbox[i].To], outbox[i].Request.Client)
	}

	ctx := r.ctx

	if r.job != nil { // the other messages of the sender wait meanwhile
		var cancel context.CancelFunc

		ctx, cancel = context.WithTimeout(ctx, receiversTimeout)
		defer cancel()
	}

	for receiver, ids := range byReceiver {
		to, err := segue.ParseAddress(receiver)
		if err != nil {
			return nil, err
		}

		a, err := r.svc.query(ctx, to, &operator.BackupQuery{Delivered: ids})
		if err == nil {
			outbox = slices.DeleteFunc(outbox, func(o handoff.Outgoing) bool { return slices.Contains(a.Delivered, o.Request.Client) })
		} else if r.job == nil && r.tolerate(to, err) != nil { // a job keeps the messages, whose IDs the receiver would recognize
			return nil, explainLoss(err) // hides ErrProcessLost, which the caller would take for a loss of the sender
		}
	}

	return outbox, nil
}

func (s *Service) serveCopy(ctx context.Context, q *CopyRequest) error {
	r := s.current.Load()
	if r == nil || r.cut.backup != q.Backup {
		return nil // the backup has ended
	}

	if r.job != nil {
		r.job.delayed.Add(1)
		defer r.job.delayed.Add(-1)
	}

	for _, name := range q.Processes {
		addr, err := segue.ParseAddress(name)
		if err == nil {
			err = r.await(ctx, addr, nil)
		}

		if err != nil && r.ctx.Err() == nil { // a backup that has failed delays no message
			return err
		}
	}

	return nil
}

// tolerate drops the error for a lost process if its shard already had losses when the backup began. The backup's
// header lists those shards as incomplete.
func (r *run) tolerate(addr segue.Address, err error) error {
	if errors.Is(err, segue.ErrProcessLost) && r.losses.include(segue.ShardOf(addr, uint32(len(r.shards)))) {
		return nil
	}

	return err
}

func explainLoss(err error) error {
	if errors.Is(err, segue.ErrProcessLost) {
		return fmt.Errorf(`%s; the cluster lost processes during the backup: run it again for a backup without them, `+
			`or first restore them and run "segue losses accept": %w`, err.Error(), segue.ErrRefused)
	}

	return err
}
