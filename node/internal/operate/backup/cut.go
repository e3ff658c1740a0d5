package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	renewEvery   = time.Second
	renewTimeout = 2 * time.Second
	pollEvery    = 10 * time.Millisecond // for new members and unsettled deliveries
)

// A cut keeps the [Barrier] of every node up for one backup. A barrier delays each message until the backup has
// copied its sender and receiver. A delivery that began before the barrier and is still in progress is unsettled:
// its sender and receiver must not be copied until it ends. A [Job] copies the sender at once, because the receiver may hang. The
// message is then in the backup twice, and a restored receiver recognizes it.
type cut struct {
	svc    *Service
	backup string
	job    *Job                           // nil for an operator's backup
	nodes  map[segue.NodeID]*barrierState // used by one goroutine at a time
	raised bool                           // all barriers were up at once; copying may have begun

	mu        sync.Mutex // guards the fields below
	unsettled func(segue.Address) bool
	receivers []string      // of the unsettled deliveries, unless truncated
	truncated bool          // there may be further ones
	changed   chan struct{} // closed when the three are replaced
}

// barrierState is what the coordinator knows of one node's barrier.
type barrierState struct {
	renewed time.Time // when the last answered request was sent, or the node was first seen
	answer  *HoldResponse
	err     error // the last request's error
}

func newCut(s *Service, backup string, job *Job) *cut {
	return &cut{
		svc: s, backup: backup, job: job, nodes: map[segue.NodeID]*barrierState{},
		unsettled: func(segue.Address) bool { return true }, truncated: true, changed: make(chan struct{}),
	}
}

// confirm returns when the barriers of all nodes are up.
func (c *cut) confirm(ctx context.Context) error {
	var fatal error

	err := retry(ctx, func(ctx context.Context) error {
		var missing error

		missing, fatal = c.renew(ctx)
		if missing != nil {
			return segue.FromCode(segue.ErrRetry.Code(), missing.Error())
		}

		return nil
	})

	err = firstError(fatal, err)
	c.raised = err == nil

	return err
}

// maintain renews the barriers until ctx or stop ends.
func (c *cut) maintain(ctx context.Context, stop <-chan struct{}) error {
	for last := time.Now(); clock.Pause(ctx, pollEvery); {
		select {
		case <-stop:
			return nil
		default:
		}

		if time.Since(last) < renewEvery && !slices.ContainsFunc(c.svc.Peers.Hosts(), c.urgent) {
			continue
		}

		last = time.Now()

		if _, err := c.renew(ctx); err != nil {
			return err
		}

		c.publish()
	}

	return nil
}

// urgent reports whether a node is new, or has unsettled deliveries.
func (c *cut) urgent(node segue.NodeID) bool {
	n := c.nodes[node]

	return n == nil || n.answer == nil || len(n.answer.Unsettled) > 0
}

// renew asks every node once to raise or extend its barrier. It returns the error of a node that has not answered
// as missing, and an error that must end the backup as fatal.
func (c *cut) renew(ctx context.Context) (missing, fatal error) {
	hosts, sent := c.svc.Peers.Hosts(), time.Now()

	for node := range c.nodes {
		if !slices.Contains(hosts, node) {
			delete(c.nodes, node)
		}
	}

	var wg sync.WaitGroup

	for _, node := range hosts {
		if c.nodes[node] == nil {
			c.nodes[node] = &barrierState{renewed: sent}
		}

		n := c.nodes[node]

		wg.Go(func() {
			var a *Response
			a, n.err = c.ask(ctx, node, false)
			if n.err == nil {
				n.renewed, n.answer = sent, &a.Hold
			}
		})
	}

	wg.Wait()

	for node, n := range c.nodes {
		switch {
		case errors.Is(n.err, segue.ErrRefused), errors.Is(n.err, segue.ErrBadRequest), isRunning(n.err):
			return nil, n.err
		case c.raised && ((n.err == nil && n.answer.Bypassed) || time.Since(n.renewed) > HoldLease):
			return nil, fmt.Errorf("node %s was out of contact and may have delivered messages that the backup lacks; run it again: %w",
				c.svc.Peers.NameOf(node), segue.ErrRefused)
		case n.err != nil:
			missing = n.err
		}
	}

	return missing, nil
}

func (c *cut) ask(ctx context.Context, node segue.NodeID, end bool) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()

	return ask(ctx, c.svc.Peers, node, &Request{Hold: &HoldRequest{Backup: c.backup, End: end, Weak: !end && c.job.Waits()}})
}

// publish tells waiting copies which processes take part in deliveries that began before the backup.
func (c *cut) publish() {
	var receivers []string

	names, all := map[string]bool{}, !c.raised

	for _, n := range c.nodes {
		if n.answer == nil {
			continue
		}

		all = all || n.answer.More

		for i, name := range n.answer.Unsettled {
			if i%2 == 1 {
				receivers = append(receivers, name)
			}

			names[name] = names[name] || i%2 == 1 || !isJob(c.backup)
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.unsettled = func(addr segue.Address) bool { return all || (len(names) > 0 && names[addr.String()]) }
	c.receivers, c.truncated = receivers, all

	close(c.changed)
	c.changed = make(chan struct{})
}

// settled reports whether a process may be copied now.
func (c *cut) settled(addr segue.Address) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return !c.unsettled(addr)
}

// allSettled reports whether every process may be copied from now on.
func (c *cut) allSettled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return !c.truncated && len(c.receivers) == 0
}

// awaitSettled returns when a process may be copied. The router's timeout bounds each delivery.
func (c *cut) awaitSettled(ctx context.Context, addr segue.Address) error {
	return c.await(ctx, func() bool { return !c.unsettled(addr) })
}

// awaitReceivers returns the receivers of all unsettled deliveries, by shard. No shard lists a receiver that its message has yet to create.
func (c *cut) awaitReceivers(ctx context.Context, shards uint32) (map[segue.ShardID][]segue.Address, error) {
	var names []string

	err := c.await(ctx, func() bool {
		names = c.receivers

		return !c.truncated
	})

	byShard := map[segue.ShardID][]segue.Address{}

	for _, name := range names {
		if addr, invalid := segue.ParseAddress(name); invalid == nil {
			shard := segue.ShardOf(addr, shards)
			byShard[shard] = append(byShard[shard], addr)
		}
	}

	return byShard, err
}

// await returns when a condition holds, which it evaluates under the lock.
func (c *cut) await(ctx context.Context, condition func() bool) error {
	for {
		c.mu.Lock()
		holds, changed := condition(), c.changed
		c.mu.Unlock()

		if holds {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// lower ends the barriers. The barrier of an unreachable node expires after [HoldLease].
func (c *cut) lower(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	_, _ = peer.All(ctx, c.svc.Peers.Hosts(), func(ctx context.Context, _ int, node segue.NodeID) (*Response, error) {
		return c.ask(ctx, node, true)
	})
}
