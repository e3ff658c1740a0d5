//go:build e2e && unix

package e2e_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// kills is how often an owner is killed.
const kills = 6

// Owners are killed again and again, the leader as often as it is its turn, with time
// for new mirrors in between. Nothing that was acknowledged is lost or doubled.
func TestMirroredOwnersAreKilled(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, kills*within)

	f := mirroredFixture(ctx, t, 0)
	l := newLoad(ctx, t, f)

	for i := range kills {
		l.progressed(ctx, 1)
		f.until(ctx, "nothing depends on one node", func() error { return f.spare(ctx) })

		rows, err := f.alive()[0].admin.Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			t.Fatal(err)
		}

		o := rows[i%shards]
		f.named(o.Owner).kill()
		t.Logf("kill %d: %s, which owned shard %d; its mirror is %s", i+1, o.Owner, o.Shard, o.Mirror)
		f.add(nodeSpec{Release: oldRelease})
		f.until(ctx, "the dead node is succeeded", func() error { return f.settled(ctx) })
	}

	l.progressed(ctx, 2)
	l.close()
	wantKept(t, l.check(ctx, ""))
}

// mirroredFixture is newFixture for a kind that asks for a mirror.
func mirroredFixture(ctx context.Context, t *testing.T, newer int) *fixture {
	t.Helper()

	f := &fixture{t: t, shards: shards, place: func(s *nodeSpec) { s.Mirrors = 1 }}
	f.form(ctx, shards, shards, newer)

	return f
}

// spare returns nil if every node knows that any one may die: the others are a
// majority of the voters, and every shard has a mirror in sync.
func (f *fixture) spare(ctx context.Context) error {
	for _, c := range f.alive() {
		s, err := c.admin.Status(ctx)
		if err != nil || s.Tolerates < 1 {
			return fmt.Errorf("%s: %d of %d voters are healthy: %w", c.Name, s.VotersHealthy, s.Voters, err)
		}

		rows, err := c.admin.Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			return err
		}

		for _, o := range rows {
			if o.Mirror == "" {
				return fmt.Errorf("%s: shard %d of %s has none; %q should be", c.Name, o.Shard, o.Owner, o.AssignedMirror)
			}
		}
	}

	return nil
}

// A rollout takes mirrors along: in it, a new owner that dies loses nothing, and when it
// has ended, what fails over stays at the new release.
func TestMirroredRollout(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 5*within)

	f := mirroredFixture(ctx, t, 3)
	l := newLoad(ctx, t, f)

	kill := func(when string) {
		t.Helper()
		l.progressed(ctx, 1)
		f.until(ctx, "nothing depends on one node", func() error { return f.spare(ctx) })

		o, err := row(ctx, f.alive()[0], 0)
		if err != nil {
			t.Fatal(err)
		}

		t.Logf("%s: %s is killed, its mirror is %s", when, o.Owner, o.Mirror)
		f.named(o.Owner).kill()
		f.until(ctx, "the dead node is succeeded", func() error { return f.settled(ctx) })
	}

	kill("before the rollout")
	f.roll(ctx, f.alive()[0], newRelease, 100)

	if r := f.ended(ctx); r.Phase != admin.Completed || r.Ledger.Lost > 0 {
		t.Errorf("the rollout is %s: %s; %+v", r.Phase, r.Message, r.Ledger)
	}

	f.until(ctx, "the mirrors follow", func() error {
		rows, err := f.alive()[0].admin.Owners(ctx, admin.OwnerFilter{})
		for _, o := range rows {
			if m := f.named(o.Mirror); m == nil || m.spec.Release != newRelease {
				return fmt.Errorf("shard %d of %s has its mirror at %q: %w", o.Shard, o.Owner, o.Mirror, err)
			}
		}

		return err
	})
	kill("after the rollout")
	l.progressed(ctx, 2)

	rows, err := f.alive()[0].admin.Owners(ctx, admin.OwnerFilter{Release: newRelease})
	if err != nil || len(rows) != shards {
		t.Errorf("%d shards are at %s, want all %d: %v", len(rows), newRelease, shards, err)
	}

	l.close()
	wantKept(t, l.check(ctx, ""))
}
