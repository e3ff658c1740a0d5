//go:build e2e && unix

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// stillFor is how long the nodes of these tests stand still: longer than a lease,
// and not for so long that they are given up.
const stillFor = 2 * cluster.DefaultLease

// standStill lets a node that was frozen stand still for a while, and returns how long
// it took until all processes of some shards were written again, which other nodes
// have to do. When the node goes on, what it answers at once is no older than what
// others wrote.
func (l *load) standStill(ctx context.Context, at *child, served []segue.ShardID) time.Duration {
	l.t.Helper()

	began := time.Now()
	over := time.After(stillFor)
	before := map[*ledger]uint64{}

	for _, shard := range served {
		for _, p := range l.of(shard) {
			before[p] = p.acked.Load()
		}
	}

	l.f.until(ctx, "others serve what can be served", func() error {
		for p, was := range before {
			if now := p.acked.Load(); now < was+2 { // one may have been on its way
				return fmt.Errorf("%s in shard %d: %d writes are acknowledged, %d were", p.addr, p.shard, now, was)
			}
		}

		return nil
	})

	took := time.Since(began)

	<-over
	at.signal(l.t, syscall.SIGCONT)

	for p := range before {
		least := p.acked.Load()

		a, err := l.call(ctx, at, p.addr, "content", nil, "")
		if err != nil || again(a.code) {
			continue // it does not know yet who has it
		}

		var got content
		if err := json.Unmarshal(a.body, &got); err != nil || uint64(len(got.Written)) < least {
			l.t.Errorf("%s says that %s has %d writes, %d were acknowledged before: %v", at.Name, p.addr, len(got.Written), least, err)
		}
	}

	at.away.Store(false)

	return took
}

// notLost ends the load and checks that every shard has all that was acknowledged.
func (l *load) notLost(ctx context.Context) {
	l.t.Helper()

	l.f.awaitSettled(ctx)
	l.progressed(ctx, 2)
	l.close()
	wantKept(l.t, l.check(ctx, ""))
}

// An owner stands still in the bake for longer than its lease lasts. Its mirrors
// take over long before it would be given up; it comes back and nothing is lost.
func TestOwnerIsPausedInTheBake(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f, l := bake(ctx, t)
	at := f.nodes[shards]
	safe := f.mirrored(ctx, at.Name)

	at.freeze(t)

	took := l.standStill(ctx, at, safe)
	t.Logf("%d shards with a mirror were served again after %v", len(safe), took)

	if took > stillFor {
		t.Errorf("they waited for %s to come back", at.Name)
	}

	l.progressed(ctx, 2)
	f.baking(ctx)
	wantKept(t, f.undo(ctx, l, ""))
}

// The source of a session stands still for longer than its lease lasts. When all its
// processes have left, the target goes on without it; when some have not, they wait
// for it. Nothing is lost.
func TestSourceIsPaused(t *testing.T) {
	t.Parallel()

	for _, at := range []step{flipped, committing} {
		t.Run(string(at), func(t *testing.T) {
			t.Parallel()

			ctx := fleettest.Context(t, 3*within)

			f := newFixture(ctx, t, shards, 2, 0)
			r, stopped := f.rollTo(ctx, at)
			source := r.sessions[stopped.Shard].source

			var served []segue.ShardID
			if at == committing {
				served = append(served, stopped.Shard)
			}

			source.freeze(t)
			source.letGo(stopped.hit) // when it goes on
			r.disarm(ctx, stopped)    // the others
			t.Logf("%d shards were served again after %v", len(served), r.l.standStill(ctx, source, served))

			if err := source.stopAt(ctx); err != nil {
				t.Fatal(err)
			}

			if got := r.ended(ctx); got.Phase != admin.Completed {
				t.Errorf("the rollout is %s (%s)", got.Phase, got.Message)
			}

			r.l.notLost(ctx)
		})
	}
}
