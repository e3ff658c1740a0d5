//go:build scenarios || simulation

package sim_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node"
)

// The operations that change the mirror of a shard.
const (
	drainOfMirror = "drain of the mirror"
	drainOfOwner  = "drain of the owner"
	rebalancing   = "rebalance"
	rollingOut    = "rollout"
	endOfBake     = "end of bake"
)

// A mirrorCrash kills one node during an operation: the one at which a replica makes the
// operation's nth change of role, after a delay.
type mirrorCrash struct {
	operation string
	nth       int64
	delay     time.Duration
}

// The first change of role is an owner that opens a session. If the mirror had already
// ended then, the shard would be lost.
func TestCrashWhileMirrorsChange(t *testing.T) {
	for _, operation := range []string{drainOfMirror, rollingOut, endOfBake} {
		if !(mirrorCrash{operation: operation, nth: 1}).run(t) {
			t.Errorf("%s: no node was killed", operation)
		}
	}
}

// run reports whether the operation lasted until the crash.
func (c mirrorCrash) run(t *testing.T) bool {
	t.Helper()

	_, crashed := c.play(t)

	return crashed
}

// play is run, and also returns the role that the victim took in the nth change.
func (c mirrorCrash) play(t *testing.T) (role handoff.Role, crashed bool) {
	t.Helper()

	p := &plan{
		seed: uint64(c.nth), old: 3, voters: 3, shards: 1, processes: 4, clients: 1, rest: time.Second, mirrors: 1,
		gentle: true, fence: 6 * time.Second, formation: time.Minute,
	}

	switch c.operation {
	case rebalancing:
		p.shards, p.processes = 6, 24
	case rollingOut, endOfBake:
		p.new = 2
	}

	var (
		countdown atomic.Int64
		victim    chan *server
	)

	p.rounds = []round{{script: func(ctx context.Context, w *world) error {
		start, err := c.prepare(ctx, w)
		if err != nil {
			return err
		}

		countdown.Store(c.nth)

		go start()

		select {
		case s := <-victim:
			for i, r := range w.history.processes { // writes that race with the crash
				at := w.servers[i%len(w.servers)]
				go w.history.call(ctx, at, at.current(), r, false, time.Second)
			}

			time.Sleep(c.delay)
			s.kill()
			time.Sleep(2 * p.fence)

			crashed = true
		case <-time.After(balanceAfter + time.Second):
		}

		return nil
	}}}

	r := simulateWith(t, p, func(w *world, ctx context.Context) {
		victim = make(chan *server, 1) // inside the bubble

		for i, s := range w.servers {
			s.configure = func(cfg *node.Config) {
				cfg.Machine = fmt.Sprint(i % 3)
				cfg.Trace.Role = func(_ segue.ShardID, _, to handoff.Role) {
					if countdown.Add(-1) == 0 {
						role = to
						victim <- s
					}
				}
			}
		}

		w.play(ctx)
	})

	log := r.lines.String()
	if len(r.violations) > 0 {
		t.Errorf("%+v: %q\n%s", c, r.violations, log)
	}

	t.Logf("%+v: crashed: %t, adopted by the standby: %t", c, crashed, strings.Contains(log, "adopting its shard"))

	return role, crashed
}

// prepare brings the cluster to the moment before the operation and returns its start, whose
// answer may be lost in the crash.
func (c mirrorCrash) prepare(ctx context.Context, w *world) (start func(), err error) {
	s := w.servers[0]
	operator := s.current().Admin()

	for _, r := range w.history.processes {
		w.history.call(ctx, s, s.current(), r, false, time.Minute)
	}

	first, err := w.redundant(ctx)
	if err != nil {
		return nil, err
	}

	rollout := admin.StartRequest{To: newRelease, BakeMS: time.Hour.Milliseconds()}

	switch c.operation {
	case drainOfMirror:
		return func() { operator.Drain(ctx, first.Mirror) }, nil
	case drainOfOwner:
		return func() { operator.Drain(ctx, first.Owner) }, nil
	case rollingOut:
		return func() { operator.StartRollout(ctx, rollout) }, nil
	case rebalancing:
		_, err = operator.Drain(ctx, first.Owner)
		start = func() { operator.Undrain(ctx, first.Owner) }
	case endOfBake:
		var ro admin.Rollout

		ro, err = operator.StartRollout(ctx, rollout)
		start = func() { operator.FinalizeRollout(ctx, ro.Revision) }
	}

	if err == nil {
		_, err = w.redundant(ctx)
	}

	return start, err
}

// redundant lets the cluster settle, checks that every shard has its assigned mirror on
// another machine, and returns the first shard.
func (w *world) redundant(ctx context.Context) (admin.Owner, error) {
	time.Sleep(2 * time.Second)

	operator, machines := w.servers[0].current().Admin(), map[string]string{}

	members, err := operator.Members(ctx)
	if err != nil {
		return admin.Owner{}, err
	}

	for _, m := range members {
		machines[m.Node] = m.Machine
	}

	owners, err := operator.Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		return admin.Owner{}, err
	}

	for _, o := range owners {
		if o.Mirror == "" || o.Mirror != o.AssignedMirror || o.Assigned != "" || machines[o.Mirror] == machines[o.Owner] {
			return o, fmt.Errorf("no settled mirror on another machine: %+v, machines %v", o, machines)
		}
	}

	return owners[0], nil
}
