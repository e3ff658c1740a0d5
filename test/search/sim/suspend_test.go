//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
)

// away is the length of an outage in these tests: longer than a lease, and shorter than the fencing timeout.
const away = 2 * cluster.DefaultLease

// A node that is paused or partitioned for longer than its lease loses no unmirrored state. Mirrored shards fail over
// as soon as the lease has expired.
func TestNodesAreAway(t *testing.T) {
	for _, k := range []kind{paused, isolated} {
		t.Run(k.String(), func(t *testing.T) {
			p := draw(1, 0)
			p.old = 3
			p.new = 2
			p.voters = 3
			p.gentle = true
			p.fence = cluster.DefaultFenceAfter
			p.rounds = []round{
				{script: func(ctx context.Context, w *world) error { return w.alone(ctx, k) }},
				{script: func(ctx context.Context, w *world) error { return w.mirrored(ctx, k) }},
			}

			r := simulate(t, p)
			t.Log(&r)
		})
	}
}

// A leader that receives Raft traffic but no requests does not treat silent nodes as dead. Leadership moves, and the
// next leader fences no node either.
func TestDeafLeader(t *testing.T) {
	p := draw(1, 0)
	p.old = 3
	p.new = 1
	p.voters = 3
	p.gentle = true
	p.fence = 7 * time.Second
	p.rounds = []round{{script: func(ctx context.Context, w *world) error {
		status, err := w.servers[0].current().Admin().Status(ctx)

		for i, s := range w.servers {
			if s.current().Name().String() == status.Leader {
				w.strike(ctx, fault{kind: noCalls, a: i, last: 10 * time.Second})
			}
		}

		return err
	}}}

	r := simulate(t, p)
	t.Log(&r)

	if len(r.leaders) < 2 {
		t.Error("the partially partitioned leader kept its leadership")
	}
}

// A node that crashes after it has become a member, but before Raft has told it so, can restart with its data directory.
func TestMemberWithoutTheLog(t *testing.T) {
	p := draw(1, 0)
	p.old = 3
	p.new = 1
	p.voters = 3
	p.durable = true
	p.gentle = false
	p.fence = cluster.DefaultLease
	p.rounds = []round{{faults: []fault{
		{kind: noRaft, at: time.Second, last: 15 * time.Second, a: 3},
		{kind: killed, at: 2 * time.Second, last: time.Second, a: 3},
	}}}
	simulate(t, p).check(t)
}

// strikeOwner injects a fault at an owner, and meanwhile calls f with another node and the owner's shards.
func (w *world) strikeOwner(
	ctx context.Context, k kind, of func(o *admin.Owner) bool, f func(from *run, name string, shards []segue.ShardID) error,
) error {
	owners, err := w.servers[0].current().Admin().Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		return err
	}

	name := ""

	for i := range owners {
		if of(&owners[i]) {
			name = owners[i].Owner
		}
	}

	var shards []segue.ShardID

	for i := range owners {
		if o := &owners[i]; of(o) && o.Owner == name {
			shards = append(shards, o.Shard)
		}
	}

	for i, s := range w.servers {
		if s.current().Name().String() != name {
			continue
		}

		back := make(chan struct{})

		go func() {
			defer close(back)
			w.strike(ctx, fault{kind: k, a: i, last: away})
		}()

		err := f(w.servers[(i+1)%len(w.servers)].current(), name, shards)
		<-back

		return err
	}

	return errors.New("no node owns such shards")
}

// alone checks that shards without a mirror wait for their owner.
func (w *world) alone(ctx context.Context, k kind) error {
	return w.strikeOwner(ctx, k, func(*admin.Owner) bool { return true }, func(from *run, name string, shards []segue.ShardID) error {
		_, err := w.within(ctx, away, func(ctx context.Context) error {
			rows, err := from.Admin().Owners(ctx, admin.OwnerFilter{State: admin.ShardWaiting})
			if err == nil && len(rows) < len(shards) {
				err = fmt.Errorf("%d of %d shards of %s are reported as waiting", len(rows), len(shards), name)
			}

			return err
		})

		return err
	})
}

// mirrored checks that mirrored shards fail over during the bake of a rollout.
func (w *world) mirrored(ctx context.Context, k kind) error {
	operator := w.servers[0].current().Admin()

	ro, err := operator.StartRollout(ctx, admin.StartRequest{To: newRelease, BakeMS: time.Hour.Milliseconds()})
	if err != nil {
		return err
	}

	bakes := func(ctx context.Context) error {
		r, err := operator.Rollout(ctx, ro.Revision)
		if err == nil && (r.Phase != admin.Baking || r.Share.At != r.Share.Total) {
			err = fmt.Errorf("the rollout is %s, %+v: %s", r.Phase, r.Share, r.Message)
		}

		return err
	}

	if _, err := w.within(ctx, time.Minute, bakes); err != nil {
		return err
	}

	err = w.strikeOwner(ctx, k, func(o *admin.Owner) bool { return o.Mirror != "" }, func(from *run, name string, shards []segue.ShardID) error {
		took, err := w.within(ctx, away, func(ctx context.Context) error {
			rows, err := from.Admin().Owners(ctx, admin.OwnerFilter{Shards: shards, Node: name})
			if err == nil && len(rows) > 0 {
				err = fmt.Errorf("%s still owns %d of %d shards with a mirror", name, len(rows), len(shards))
			}

			return err
		})
		w.note(name, "its mirrors took over", "shards", len(shards), "after", took)
		if err == nil && took > cluster.DefaultLease+time.Second {
			err = fmt.Errorf("the mirrors of %s took over after %v", name, took)
		}

		return err
	})
	if err != nil {
		return err
	}

	if _, err := w.within(ctx, time.Minute, bakes); err != nil {
		return err
	}

	_, err = operator.FinalizeRollout(ctx, ro.Revision)

	return err
}
