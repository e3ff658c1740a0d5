//go:build e2e && unix

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// pause makes every node but some stand still: to these it is as if they were cut
// off. The function that it returns lets them go on.
func (f *fixture) pause(but ...*child) (resume func()) {
	f.t.Helper()

	others := slices.DeleteFunc(f.alive(), func(c *child) bool { return slices.Contains(but, c) })

	for _, c := range others {
		c.freeze(f.t)
	}

	return func() {
		for _, c := range others {
			c.thaw(f.t)
		}
	}
}

// unleased returns nil if the metrics of a node say that it has no lease.
func unleased(ctx context.Context, at *child) error {
	r, err := fleet.Get(ctx, at.http, "http://"+at.Addrs.Ops+"/metrics")
	if err != nil {
		return err
	}

	if !strings.Contains(string(r.Body), "\nsegue_leased 0\n") {
		return fmt.Errorf("%s has a lease, or does not say", at.Name)
	}

	return nil
}

// of returns the processes of a shard.
func (l *load) of(shard segue.ShardID) []*ledger {
	return slices.DeleteFunc(slices.Clone(l.ledgers), func(p *ledger) bool { return p.shard != shard })
}

// An owner is cut off from everybody, as the leader and as a follower. It serves
// until its lease ends and not after, and goes on when the others are back.
func TestOwnerIsCutOff(t *testing.T) {
	t.Parallel()

	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprintf("leads: %v", leads), func(t *testing.T) {
			t.Parallel()

			ctx := fleettest.Context(t, 3*within)

			f, l, at, o := quiet(ctx, t, leads, 0)
			resume := f.pause(at)

			f.until(ctx, "the lease has ended", func() error { return unleased(ctx, at) })

			// What was released before is told by now.
			<-time.After(tryTimeout)

			before := map[*ledger]uint64{}
			for _, p := range l.of(o.Shard) {
				before[p] = p.acked.Load()
			}

			<-time.After(time.Second)

			for p, was := range before {
				if now := p.acked.Load(); now != was {
					t.Errorf("%s: write %d was acknowledged without a lease", p.addr, now)
				}
			}

			if err := unleased(ctx, at); err != nil {
				t.Error(err)
			}

			resume()
			l.progressed(ctx, 2)
			f.awaitSettled(ctx)
			l.close()
			wantKept(t, l.check(ctx, at.Name))
		})
	}
}

// rollTo starts a rollout under load and returns when a session has come to a step,
// where it waits.
func (f *fixture) rollTo(ctx context.Context, at step) (*run, arrival) {
	f.t.Helper()

	r := &run{
		fixture: f, k: kill{at: at}, l: newLoad(ctx, f.t, f), sessions: map[segue.ShardID]session{}, arrived: make(chan arrival),
	}
	r.l.progressed(ctx, 1)
	r.leading = f.awaitLeader(ctx)
	r.arm(ctx)
	r.roll(ctx, r.nodes[0], newRelease, 100)

	return r, r.await(ctx)
}

// The two ends of a session are cut off from everybody else, raft with it, while
// processes are flipped. The rest is flipped, and all are written through the
// source although neither end has a lease. When the others are back the session
// ends as it would have.
func TestSessionIsCutOff(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f := newFixture(ctx, t, shards, 2, 0)
	r, stopped := f.rollTo(ctx, flipped)
	s := r.sessions[stopped.Shard]
	resume := f.pause(s.source, s.target)
	r.disarm(ctx, stopped)

	r.until(ctx, "no end has a lease", func() error {
		return errors.Join(unleased(ctx, s.source), unleased(ctx, s.target))
	})

	before := map[*ledger]uint64{}
	for _, p := range r.l.of(stopped.Shard) {
		before[p] = p.acked.Load()
	}

	r.until(ctx, "the processes of the session are written", func() error {
		for p, was := range before {
			if now := p.acked.Load(); now < was+3 {
				return fmt.Errorf("%s: %d writes are acknowledged, %d were", p.addr, now, was)
			}
		}

		return nil
	})

	if err := errors.Join(unleased(ctx, s.source), unleased(ctx, s.target)); err != nil {
		t.Error(err)
	}

	resume()

	if got := r.ended(ctx); got.Phase != admin.Completed {
		t.Errorf("the rollout is %s (%s)", got.Phase, got.Message)
	}

	r.l.notLost(ctx)
}
