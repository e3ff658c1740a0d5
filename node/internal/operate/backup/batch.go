package backup

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

const (
	// Hosts are distant from a round trip of 8 ms on. Busy neighbors stay below that.
	distantLanes = 5
	// A round takes no further shard once it has this many processes.
	roundProcesses = 16 << 10
	// Limits of one request for copies. The last copy may exceed saveBytes and saveTime.
	saveProcesses = 256
	saveBytes     = 128 << 10
	saveTime      = time.Second
	// The requests for copies that run at a time on a congested link.
	saveWidth = 4
	// An owner copies for saveSlice, and then leaves as much time to calls, up to saveRest. A shorter sleep would last a millisecond too.
	saveSlice, saveRest = time.Millisecond, 5 * time.Millisecond
)

// A round is a run of shards that are copied together, so that one request serves several shards of an owner.
type round struct {
	shards    []segue.ShardID
	byOwner   map[segue.NodeID][]segue.Address
	processes int
	// The number of requests at a time. Each may end with a copy of any size. Where processes are few they may all be
	// large, so it is at most the number of processes in the fullest shard.
	lanes int
}

// copyShards copies the listed processes of all shards. Between neighbors, a round has one shard and a request one
// process, which delays calls less. A job always asks for batches, in which the owners rest.
func (r *run) copyShards() error {
	var shard segue.ShardID

	w := r.svc.Peers.Window(r.ctx, saveWidth, r.svc.Peers.Hosts()...)
	defer w.Stop()

	r.saves = make(chan *bulk.Window, 1)
	r.saves <- w

	distant, lanes := r.svc.Peers.Lanes(r.ctx, parallel) >= distantLanes, parallel
	if r.job != nil && !distant {
		lanes = jobLanes
	}

	r.batched, r.singles = distant || r.job != nil, make(chan struct{}, parallel)
	next := &round{byOwner: map[segue.NodeID][]segue.Address{}}

	receivers, err := r.cut.awaitReceivers(r.ctx, uint32(len(r.shards)))
	if err != nil {
		return err
	}

	for list, err := range r.svc.lists(r.ctx, &r.losses) {
		if err != nil {
			return err
		}

		list = r.toCopy(shard, list, receivers[shard])

		var owner segue.NodeID

		r.svc.Cluster.Table(func(t *ownership.Table) { owner = t.Shards[shard].Owner })

		next.shards = append(next.shards, shard)
		next.byOwner[owner] = append(next.byOwner[owner], list...)
		next.processes += len(list)
		next.lanes = max(next.lanes, min(len(list), lanes), 1)
		shard++

		if !r.batched || next.processes >= roundProcesses || int(shard) == len(r.shards) {
			if err := r.copyRound(next); err != nil {
				return err
			}

			next = &round{byOwner: map[segue.NodeID][]segue.Address{}}
		}
	}

	return nil
}

func (r *run) copyRound(of *round) error {
	var batches errgroup.Group

	batches.SetLimit(of.lanes)

	for owner, list := range of.byOwner {
		for batch := range slices.Chunk(list, min(max(len(list)-1, 0)/of.lanes+1, saveProcesses)) {
			batches.Go(func() error { return r.copyBatch(owner, batch) })
		}
	}

	err := batches.Wait() // after an error r.ctx has ended, and with it the other batches

	for _, shard := range of.shards {
		r.closeShard(shard)
	}

	return err
}

// copyBatch copies processes of one owner. If that returns no copy, the next process goes through the router, which retries.
// After an error of the request, the rest of the batch does too.
func (r *run) copyBatch(owner segue.NodeID, batch []segue.Address) error {
	batch = r.startUnsettled(batch)
	names := make([]string, len(batch))

	for i, addr := range batch {
		if err := r.cut.awaitSettled(r.ctx, addr); err != nil {
			return err
		}

		names[i] = addr.String()
	}

	var saved []operator.BackupReply

	single := !r.batched

	for i, addr := range batch {
		if len(saved) == 0 && !single {
			a, err := r.askSave(owner, names[i:])
			single = err != nil

			if err == nil {
				saved = a.Saved
			}
		}

		var reply *operator.BackupReply
		if len(saved) > 0 {
			reply, saved = &saved[0], saved[1:]
		}

		if err := r.copyListed(addr, reply); err != nil {
			return err
		}
	}

	return nil
}

// copyListed copies a process of a batch. A job waits for one that it must query only at the end of the round, since its handler may hang.
func (r *run) copyListed(addr segue.Address, reply *operator.BackupReply) error {
	if r.job == nil || reply != nil {
		return r.await(r.ctx, addr, reply)
	}

	r.singles <- struct{}{}

	done := r.start(addr, nil)

	go func() {
		<-done
		<-r.singles
	}()

	return context.Cause(r.ctx)
}

// startUnsettled lets a job copy the receivers of earlier messages one by one, since they may hang. It returns the rest of the batch.
func (r *run) startUnsettled(batch []segue.Address) []segue.Address {
	if r.job == nil {
		return batch
	}

	for _, addr := range batch {
		if !r.cut.settled(addr) {
			_ = r.copyListed(addr, nil) // the backup fails with any error
		}
	}

	return slices.DeleteFunc(slices.Clone(batch), r.started)
}

// started reports whether the copy of a process has begun.
func (r *run) started(addr segue.Address) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.shards[segue.ShardOf(addr, uint32(len(r.shards)))].copies[addr] != nil
}

// toCopy returns the listed processes of a shard and the receivers of its unsettled deliveries, if they are within the scope. A job
// omits those whose copies have begun.
func (r *run) toCopy(shard segue.ShardID, list, receivers []segue.Address) []segue.Address {
	for _, addr := range receivers {
		if !slices.Contains(list, addr) {
			list = append(list, addr)
		}
	}

	if r.job == nil {
		return list
	}

	r.job.steps.Add(1)

	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.DeleteFunc(list, func(addr segue.Address) bool { return !r.scope.match(addr) || r.shards[shard].copies[addr] != nil })
}

// askSave asks an owner for copies once the link has room for them. A full link would delay the renewals of barriers and leases.
func (r *run) askSave(owner segue.NodeID, names []string) (a *Response, _ error) {
	done := make(chan error, 1)

	w := <-r.saves
	err := w.Go(saveBytes, func(ctx context.Context) (err error) {
		if r.job != nil {
			var cancel context.CancelFunc

			ctx, cancel = context.WithTimeout(ctx, jobSaveTimeout)
			defer cancel()
		}

		a, err = ask(ctx, r.svc.Peers, owner, &Request{Save: names})
		done <- err

		return nil // an error would cancel the other requests
	})
	r.saves <- w

	if err == nil {
		err = <-done
	}

	return a, err
}

// serveSave copies the first of the processes, one at a time. It stops at an error, and after a copy that must be fetched.
func (s *Service) serveSave(ctx context.Context, processes []string) (saved []operator.BackupReply) {
	began, size := time.Now(), 0
	rested := began

	for _, name := range processes[:min(len(processes), saveProcesses)] {
		addr, err := segue.ParseAddress(name)
		if err != nil {
			break
		}

		a, err := s.query(ctx, addr, &operator.BackupQuery{})
		if err != nil {
			break
		}

		saved, size = append(saved, *a), size+len(a.Saved.Record)
		if a.Saved.Offer != nil || size >= saveBytes || time.Since(began) >= saveTime {
			break
		}

		if worked := time.Since(rested); worked >= saveSlice {
			clock.Pause(ctx, min(worked, saveRest))

			rested = time.Now()
		}
	}

	return saved
}
