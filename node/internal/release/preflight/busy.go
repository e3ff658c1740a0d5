package preflight

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// How long a rehearsal waits to copy a process, which is possible only between two turns. The walk, its first pass
// over a shard's processes, postpones the busy ones. A later request waits for many of those at once.
const (
	walkWait = 20 * time.Millisecond // for a process in the walk
	copyWait = time.Second           // for a single process whose size or cost is measured
	busyWait = 5 * time.Second       // for a postponed process, which is postponed again if it is still busy

	maxBusy      = 512     // postponed processes in one request or response
	maxHeldBytes = 8 << 20 // total size of the copies that wait to be sent; one copy may be larger
)

// A copyAttempt holds a copy of a process, or the reason why there is none.
type copyAttempt struct {
	addr   segue.Address
	copied *host.Inspection
	err    error
	again  bool // the attempt was cut short
}

func (a copyAttempt) size() int64 {
	if a.copied == nil {
		return 0
	}

	return int64(len(a.copied.Sealed.Bytes))
}

func (pf *Checker) copyOf(ctx context.Context, addr segue.Address, wait time.Duration) copyAttempt {
	c, err := pf.Host.CopyOf(ctx, segue.ShardOf(addr, pf.Cluster.Shards()), addr, wait, nil)

	return copyAttempt{addr: addr, copied: c, err: err}
}

// walkCopy copies a process in the walk. The same turn serves the slice's feed, if the process is small.
func (s *slice) walkCopy(ctx context.Context, addr segue.Address) copyAttempt {
	if s.feed == nil {
		return s.svc.copyOf(ctx, addr, walkWait)
	}

	keep := func() {}

	c, err := s.svc.Host.CopyOf(ctx, segue.ShardOf(addr, s.svc.Cluster.Shards()), addr, walkWait, func(p host.Process, c *host.Inspection) {
		if c.Unencodable == nil && !c.Parked && !image.Partial(&c.Record) && len(c.Sealed.Bytes) <= operator.MaxInline {
			keep = s.feed.Copy(p)
		}
	})
	if err == nil && c.Confirmed {
		keep()
	}

	return copyAttempt{addr: addr, copied: c, err: err}
}

// longTurns returns the processes of the shard that the walk should not wait for.
func (x *rehearser) longTurns(shard segue.ShardID) map[segue.Address]bool {
	running := map[segue.Address]bool{}
	for _, b := range x.svc.Lifecycle.Driver().BusyIn(shard, walkWait) {
		running[b.Process] = true
	}

	return running
}

// prepareIfIdle is [rehearser.prepare], except that it postpones a busy process.
func (x *rehearser) prepareIfIdle(ctx context.Context, addr segue.Address, running bool) (rehearsed, bool, error) {
	if !running {
		a := x.walkCopy(ctx, addr)
		if a.err == nil || errors.Is(a.err, segue.ErrNotFound) || errors.Is(a.err, segue.ErrNotOwner) {
			return x.prepareCopy(ctx, a)
		}
	}

	x.postpone(addr)

	return rehearsed{}, false, context.Cause(ctx)
}

// postpone lists a process for a later request. It also counts the process as skipped, because the list is limited. The
// coordinator subtracts the listed ones.
func (x *rehearser) postpone(addr segue.Address) {
	x.reportOf(addr).Skipped++

	if len(x.busy) < maxBusy {
		x.busy = append(x.busy, addr.String())
	}
}

// awaitBusy rehearses postponed processes in the order in which their turns end. Those for which
// time or memory runs out are postponed again.
func (x *rehearser) awaitBusy(ctx context.Context, processes []string) (*RehearseResponse, error) {
	list, err := parseBusy(processes)
	if err != nil {
		return nil, err
	}

	x.comparer = x.newComparer() // without sampled turns: the requests for the shards have replayed them

	next, stop := x.svc.copyAll(ctx, list)
	defer stop()

	for left := len(list); left > 0; {
		var attempts []copyAttempt

		_ = x.idle(func() error {
			attempts = next()

			return nil
		})

		left -= len(attempts)

		if err := x.rehearseCopies(ctx, attempts); err != nil {
			return nil, err
		}
	}

	return x.answer(ctx, &RehearseResponse{})
}

func parseBusy(processes []string) ([]segue.Address, error) {
	if len(processes) > maxBusy {
		return nil, fmt.Errorf("%d busy processes exceed the limit of %d: %w", len(processes), maxBusy, segue.ErrBadRequest)
	}

	var list []segue.Address

	for _, p := range processes {
		addr, err := segue.ParseAddress(p)
		if err != nil {
			return nil, err
		}

		list = append(list, addr)
	}

	return list, nil
}

// copyAll waits for all processes at once. Each call of next returns a batch of finished attempts.
func (pf *Checker) copyAll(ctx context.Context, list []segue.Address) (next func() []copyAttempt, stop func()) {
	var (
		wg   sync.WaitGroup
		held atomic.Int64
	)

	ctx, cancel := context.WithCancel(ctx)
	attempts := make(chan copyAttempt, len(list))

	for _, addr := range list {
		wg.Go(func() {
			began := time.Now()

			a := pf.copyOf(ctx, addr, busyWait)
			if ctx.Err() != nil || (a.err != nil && time.Since(began) >= busyWait) {
				a = copyAttempt{addr: addr, again: true}
			}

			total := held.Add(a.size())
			if total > maxHeldBytes {
				cancel()
			}

			attempts <- a
		})
	}

	next = func() (batch []copyAttempt) {
		var size int64

		for len(batch) == 0 || (len(attempts) > 0 && len(batch) < minBatch && size < minBatchBytes) {
			a := <-attempts
			batch = append(batch, a)
			size += a.size()
		}

		held.Add(-size)

		return batch
	}

	return next, func() {
		cancel()
		wg.Wait()
	}
}

func (x *rehearser) rehearseCopies(ctx context.Context, attempts []copyAttempt) error {
	b, err := x.newBatch(ctx)
	if err != nil {
		return err
	}

	for _, a := range attempts {
		switch {
		case a.again || time.Since(x.began) > 2*busyWait:
			x.postpone(a.addr)
		case errors.Is(a.err, segue.ErrNotOwner): // its shard has moved, but the rest of the batch may be in other shards
			x.reportOf(a.addr).Skipped++
		default:
			c, ok, err := x.prepareCopy(ctx, a)
			if err != nil {
				return err
			}

			if ok {
				b.add(c)
			}
		}
	}

	return b.send()
}
