package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// fetchBudget limits the offered records that a backup fetches or holds at a time. Their chunks share a connection with the
// renewals of barriers and leases.
const fetchBudget = 3 * bulk.ChunkSize

// A run is the state of one backup on the node that coordinates it.
type run struct {
	svc  *Service
	cut  *cut
	ctx  context.Context
	fail context.CancelCauseFunc

	began  time.Time // by this node's clock; the timers of all records count from then
	losses losses    // losses from before the backup began

	fetching *semaphore.Weighted // see [fetchBudget]

	writing chan struct{}      // a semaphore for out
	out     *backupfile.Writer // set before cut.awaitSettled lets any copy begin

	distant   bool              // set before the first round
	saves     chan *bulk.Window // likewise; holds the window for [Request].Save, except while a batch waits for room in it
	unbatched sync.Map          // the owners that refuse [Request].Save, by node ID

	mu     sync.Mutex // guards shards
	shards []shardRun
}

// shardRun is the progress of one shard.
type shardRun struct {
	copies map[segue.Address]chan struct{} // each is closed when its process is copied or found not to exist
	closed bool                            // no more copies start; a process that is not in copies is left out
}

// Backup implements [httpapi.Backups].
func (s *Service) Backup(ctx context.Context, open func(backupfile.Header) (*backupfile.Writer, error)) (err error) {
	lost, err := s.losses(ctx)
	if err == nil && len(lost.shards) > 0 {
		err = s.require(ctx, &Request{Recovers: true}, "back up a cluster with unaccepted losses")
	}

	if err != nil {
		return err
	}

	header := s.header(ctx)
	header.Losses = lost.shards

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	r := &run{
		svc:      s,
		cut:      newCut(s, header.ID),
		ctx:      ctx,
		fail:     fail,
		began:    time.Now(),
		losses:   lost,
		fetching: semaphore.NewWeighted(fetchBudget),
		writing:  make(chan struct{}, 1),
		shards:   make([]shardRun, s.Cluster.Shards()),
	}
	if !acquire(ctx, func() bool { return s.current.CompareAndSwap(nil, r) }) {
		return errRunning
	}

	defer s.current.Store(nil)
	defer r.cut.lower(ctx)

	r.out, err = open(header)
	if err != nil {
		return err
	}

	if err := r.cut.confirm(ctx); err != nil {
		return err
	}

	if err := r.copyAll(); err != nil {
		return err
	}

	if err := errors.Join(r.cut.confirm(ctx), explainLoss(s.noLossSince(ctx, lost))); err != nil {
		return err
	}

	s.Log.InfoContext(ctx, "wrote backup", "backup", header.ID, "processes", r.out.Totals.Processes, "bytes", r.out.Totals.Bytes)

	return r.out.Close()
}

func (s *Service) header(ctx context.Context) backupfile.Header {
	h := backupfile.Header{ID: rand.Text(), Expected: s.Expected(ctx), Started: s.Lifecycle.Time().UTC()}

	s.Cluster.Table(func(t *ownership.Table) {
		h.Cluster, h.ClusterID = t.Cluster, segue.NodeID(t.ID).String()

		for _, shard := range t.All() {
			if release := t.Members[shard.Owner].Release; release != "" && !slices.Contains(h.Releases, release) {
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

// await starts the copy of a process if necessary, and waits for it. The copy continues if ctx ends.
//
// If the caller has the process's reply already, await uses it unless a copy has started. The reply is then still
// consistent, because no message from or to the process is delivered before its copy starts.
func (r *run) await(ctx context.Context, addr segue.Address, reply *operator.BackupReply) error {
	r.mu.Lock()
	s := &r.shards[segue.ShardOf(addr, uint32(len(r.shards)))]

	done := s.copies[addr]
	if done == nil && !s.closed {
		if s.copies == nil {
			s.copies = map[segue.Address]chan struct{}{}
		}

		done = make(chan struct{})
		s.copies[addr] = done

		go func() {
			defer close(done)

			if err := r.tolerate(addr, r.copyOne(addr, reply)); err != nil {
				r.fail(explainLoss(fmt.Errorf("failed to copy %s: %w", addr, err)))
			}
		}()
	}

	r.mu.Unlock()

	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	return context.Cause(r.ctx)
}

func (r *run) copyOne(addr segue.Address, reply *operator.BackupReply) error {
	if err := r.cut.awaitSettled(r.ctx, addr); err != nil {
		return err
	}

	if reply == nil {
		err := retry(r.ctx, func(ctx context.Context) (err error) {
			reply, err = r.svc.query(ctx, addr, &operator.BackupQuery{})

			return err
		})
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

	return r.write(addr, reply)
}

// fetchCost returns an offered record's share of [fetchBudget]. A fetch always has one chunk in flight, even on a congested
// link. Large records cost more, which limits the coordinator's memory.
func fetchCost(size int) int64 {
	const heldPerByte = 8

	return int64(min(max(min(size, bulk.ChunkSize), size/heldPerByte, 0), fetchBudget))
}

// write fetches the record of a reply and adds it to the backup.
func (r *run) write(addr segue.Address, reply *operator.BackupReply) error {
	p := backupfile.Process{Address: addr}

	err := retry(r.ctx, func(ctx context.Context) (err error) {
		a := reply
		reply = nil // its offer may expire

		if a == nil {
			a, err = r.svc.query(ctx, addr, &operator.BackupQuery{})
		}

		if err != nil {
			return err
		}

		copied := time.Since(r.began)

		p.Condition = a.Saved.Condition
		p.Record, err = r.fetch(ctx, a.Saved)
		if err == nil && len(p.Record) > 0 {
			p.Record, err = r.svc.Images.Backdate(p.Record, copied)
		}

		if err == nil && a.Outbox {
			p.Record, err = r.svc.Images.EditOutbox(p.Record, r.undelivered)
		}

		return err
	})
	if err != nil || len(p.Record) == 0 {
		return err
	}

	r.writing <- struct{}{}
	defer func() { <-r.writing }()

	return r.out.Add(p)
}

// fetch returns a saved record. It does not copy one of this node, whose memory was admitted only for the encoding.
func (r *run) fetch(ctx context.Context, saved operator.Saved) ([]byte, error) {
	if record, own := r.svc.Operator.Offers.Take(r.svc.Cluster.ID(), saved.Offer); own {
		return record, nil
	}

	return peer.Fetch(ctx, r.svc.Peers, saved.Record, saved.Offer)
}

// undelivered removes the messages that their receivers already have.
func (r *run) undelivered(outbox []handoff.Outgoing) ([]handoff.Outgoing, error) {
	byReceiver := map[string][]handoff.ClientID{}
	for i := range outbox {
		byReceiver[outbox[i].To] = append(byReceiver[outbox[i].To], outbox[i].Request.Client)
	}

	for receiver, ids := range byReceiver {
		to, err := segue.ParseAddress(receiver)
		if err != nil {
			return nil, err
		}

		a, err := r.svc.query(r.ctx, to, &operator.BackupQuery{Delivered: ids})
		if err == nil {
			outbox = slices.DeleteFunc(outbox, func(o handoff.Outgoing) bool { return slices.Contains(a.Delivered, o.Request.Client) })
		} else if r.tolerate(to, err) != nil {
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

	for _, name := range q.Processes {
		addr, err := segue.ParseAddress(name)
		if err == nil {
			err = r.await(ctx, addr, nil)
		}

		if err != nil {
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
