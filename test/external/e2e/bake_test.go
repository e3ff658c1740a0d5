package e2e_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// bake brings everything to the new release, under load, and leaves the old
// nodes as mirrors.
func bake(ctx context.Context, t *testing.T) (*fixture, *load) {
	t.Helper()

	f := newFixture(ctx, t, shards, 2, 0)
	l := newLoad(ctx, t, f)
	l.progressed(ctx, 1)

	_, err := f.nodes[0].admin.StartRollout(ctx, admin.StartRequest{
		To: newRelease, Stages: []int{100}, BakeMS: time.Hour.Milliseconds(), RequestID: "bake",
	})
	if err != nil {
		t.Fatal(err)
	}

	f.baking(ctx)
	l.progressed(ctx, 2) // some of it in the bake

	return f, l
}

// baking waits until every shard is at the new release.
func (f *fixture) baking(ctx context.Context) {
	f.t.Helper()

	f.until(ctx, "the rollout bakes", func() error {
		for _, c := range f.alive() {
			r, err := c.admin.Rollout(ctx, 0)
			if err != nil || r.Phase != admin.Baking || r.Share.At != shards {
				return fmt.Errorf("%s: it is %s, %+v: %w", c.Name, r.Phase, r.Share, err)
			}
		}

		return nil
	})
}

// mirrored returns the shards that a node owns and another one mirrors. On a
// machine that has much else to do, mirrors are late and given up.
func (f *fixture) mirrored(ctx context.Context, owner string) []segue.ShardID {
	f.t.Helper()

	rows, err := f.alive()[0].admin.Owners(ctx, admin.OwnerFilter{Node: owner})
	if err != nil {
		f.t.Fatal(err)
	}

	var list []segue.ShardID

	for _, o := range rows {
		if o.Mirror != "" {
			list = append(list, o.Shard)
		}
	}

	f.t.Logf("%s owns %d shards, %d of them have a mirror", cmp.Or(owner, "everybody"), len(rows), len(list))

	return list
}

// undo brings everything back and returns how each shard fared since the load
// began.
func (f *fixture) undo(ctx context.Context, l *load, victim string) map[segue.ShardID]fate {
	f.t.Helper()

	f.until(ctx, "the undo is started", func() error {
		_, err := f.alive()[0].admin.UndoRollout(ctx, admin.UndoRequest{RequestID: "undo"})

		return err
	})

	swaps := len(f.mirrored(ctx, "")) == shards

	r := f.ended(ctx)
	if r.Phase != admin.Completed || r.To != oldRelease || (swaps && r.Ledger.AbortedSessions == 0 && r.Ledger.Bytes != 0) {
		f.t.Errorf("the undo to %s is %s: %s; %+v", r.To, r.Phase, r.Message, r.Ledger)
	}

	f.awaitSettled(ctx)
	l.progressed(ctx, 2)
	l.close()

	return l.check(ctx, victim)
}

// An owner of the new release is killed in the bake. Its mirrors take over, give
// on what they got, and mirror again; nothing is lost, also not on the way back.
func TestNewOwnerIsKilledInTheBake(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f, l := bake(ctx, t)
	dead := f.nodes[shards]
	safe := f.mirrored(ctx, dead.Name)

	dead.kill()
	l.progressed(ctx, 2)
	f.baking(ctx)

	fates := f.undo(ctx, l, dead.Name)
	for _, shard := range safe {
		if fates[shard] != kept {
			t.Errorf("the processes of shard %d, which had a mirror, were %v", shard, fates[shard])
		}
	}
}

// While a rollout is paused an owner of the new release is killed. What it had goes on at
// its mirrors and stays there; after a resume it moves again.
func TestNewOwnerIsKilledInAPause(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f := newFixture(ctx, t, shards, 2, 0)
	l := newLoad(ctx, t, f)
	l.progressed(ctx, 1)

	_, err := f.nodes[0].admin.StartRollout(ctx, admin.StartRequest{
		To: newRelease, Stages: []int{60, 100}, BakeMS: time.Hour.Milliseconds(), StageMS: admin.StageHold, RequestID: "hold",
	})
	if err != nil {
		t.Fatal(err)
	}

	const moved = (shards*60 + 99) / 100

	paused := func(what string, ok func(at int) bool) {
		f.until(ctx, what, func() error {
			r, err := f.nodes[0].admin.Rollout(ctx, 0)
			if err != nil || r.Phase != admin.Paused || r.Share.Moving != 0 || !ok(r.Share.At) {
				return fmt.Errorf("it is %s, %+v: %w", r.Phase, r.Share, err)
			}

			return nil
		})
	}

	paused("the rollout is paused after its first stage", func(at int) bool { return at == moved })

	dead := f.nodes[shards]
	safe := f.mirrored(ctx, dead.Name)

	dead.kill()
	paused("the mirrors have taken over", func(at int) bool { return at < moved })
	l.progressed(ctx, 2)
	paused("it waits still", func(at int) bool { return at < moved })

	f.until(ctx, "the rollout has moved everything", func() error {
		r, err := f.nodes[0].admin.ResumeRollout(ctx, 0, admin.ResumeRequest{})
		if (err != nil && !errors.Is(err, segue.ErrRefused)) || r.Phase == admin.Paused { // refused: it bakes
			return fmt.Errorf("it is %s: %w", r.Phase, err)
		}

		r, err = f.nodes[0].admin.Rollout(ctx, 0)
		if err != nil || r.Phase != admin.Baking {
			return fmt.Errorf("it is %s: %w", r.Phase, err)
		}

		return nil
	})

	fates := f.undo(ctx, l, dead.Name)
	for _, shard := range safe {
		if fates[shard] != kept {
			t.Errorf("the processes of shard %d, which had a mirror, were %v", shard, fates[shard])
		}
	}
}
