//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/membership"
)

// detour bounds the time until two partitioned nodes communicate through a relay.
const detour = 5 * time.Second

// Two nodes are partitioned from each other, but reach all others. Calls succeed through every node, and a rollout
// moves state between the two. Neither is fenced, even if the other is the leader.
func TestNodesArePartedFromEachOther(t *testing.T) {
	p := draw(1, 0)
	p.old = 3
	p.new = 1
	p.voters = 3
	p.gentle = true
	p.fence = 15 * time.Second
	p.rounds = []round{
		{script: func(ctx context.Context, w *world) error { return w.part(ctx, true, w.serveAll) }},
		{script: func(ctx context.Context, w *world) error { return w.part(ctx, false, w.serveAll) }},
		{script: func(ctx context.Context, w *world) error { return w.part(ctx, true, w.rollAway) }},
	}

	simulate(t, p).check(t)
}

// part partitions the new node from the leader or from another old node for longer than the fencing timeout, and calls
// f once the two use a relay.
func (w *world) part(ctx context.Context, leader bool, f func(ctx context.Context) error) error {
	status, err := w.servers[0].current().Admin().Status(ctx)
	if err != nil {
		return err
	}

	from := slices.IndexFunc(w.servers, func(s *server) bool { return (s.current().Name().String() == status.Leader) == leader })
	over := make(chan struct{})

	go func() {
		defer close(over)
		w.strike(ctx, fault{kind: parted, a: from, b: len(w.servers) - 1, last: 2*w.plan.fence + detour})
	}()

	time.Sleep(detour)

	err = errors.Join(f(ctx), w.seesRelayed(ctx, w.servers[len(w.servers)-1], w.servers[from]))
	<-over

	return err
}

// seesRelayed returns nil if one node reports that it reaches the other through a relay.
func (w *world) seesRelayed(ctx context.Context, at, of *server) error {
	members, err := at.current().Admin().Members(ctx)
	if err != nil {
		return err
	}

	for i := range members {
		if m := &members[i]; m.Node == of.current().Name().String() && m.State != string(membership.Relayed) {
			return fmt.Errorf("%s is %s at %s, want %s", m.Node, m.State, at.name, membership.Relayed)
		}
	}

	return nil
}

// serveAll calls every process through every node until the fencing timeout has passed.
func (w *world) serveAll(ctx context.Context) error {
	for end := time.Now().Add(2*w.plan.fence - time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		for _, s := range w.servers {
			limited, cancel := context.WithTimeout(ctx, time.Second)
			err := w.history.audit(limited, s.current())

			cancel()

			if err != nil {
				return fmt.Errorf("through %s: %w", s.name, err)
			}
		}
	}

	return nil
}

// rollAway moves all shards to the new node, including those of the node that is partitioned from it.
func (w *world) rollAway(ctx context.Context) error {
	operator := w.servers[0].current().Admin()

	ro, err := operator.StartRollout(ctx, admin.StartRequest{To: newRelease})
	if err != nil {
		return err
	}

	_, err = w.within(ctx, w.plan.fence, func(ctx context.Context) error {
		r, err := operator.Rollout(ctx, ro.Revision)
		if err == nil && r.Share.At != r.Share.Total {
			err = fmt.Errorf("the rollout is %s, %+v: %s", r.Phase, r.Share, r.Message)
		}

		return err
	})

	return err
}
