//go:build e2e && unix

package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Owners stand still until they are given up and others serve what they owned, all
// but two at once, again and again. When they go on, requests wait in their
// sockets: none of these is acknowledged, and they end.
func TestPausedOwnersAreGivenUp(t *testing.T) {
	t.Parallel() // it waits for leases

	const paused = 8

	rounds := times(t, 1)

	ctx := fleettest.Context(t, time.Duration(rounds+1)*within)

	f := &fixture{t: t, shards: 2 * paused, fence: 2 * cluster.DefaultLease}
	f.form(ctx, shards, 0, 2) // keepers vote
	f.awaitSettled(ctx)

	l := &load{t: t, f: f, revive: true, perShard: 3}
	l.begin(ctx)

	for range rounds {
		var owners []*child

		for range paused {
			f.add(nodeSpec{Release: oldRelease})
			owners = append(owners, f.nodes[len(f.nodes)-1])
		}

		f.joined(ctx)
		f.roll(ctx, f.nodes[0], oldRelease, 100)

		if r := f.ended(ctx); r.Phase != admin.Completed {
			t.Fatalf("the rollout is %s: %s", r.Phase, r.Message)
		}

		l.progressed(ctx, 1)
		l.reported(ctx)
		f.standStill(ctx, l, owners)
		l.progressed(ctx, 1)
		f.awaitSettled(ctx)
	}

	l.close()
	t.Logf("%d pauses, %d writes, %d processes were lost", rounds*paused, l.answered.Load(), l.lost())
}

// standStill pauses owners until all that they own was lost and written anew.
func (f *fixture) standStill(ctx context.Context, l *load, owners []*child) {
	f.t.Helper()

	rows, err := f.nodes[0].admin.Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		f.t.Fatal(err)
	}

	// What they are sent meanwhile would be carried out by a node that may.
	if a, err := l.call(ctx, owners[0], l.ledgers[0].addr, "poke", nil, "before"); err != nil || a.status != http.StatusOK {
		f.t.Fatalf("poke: %+v, %v", a, err)
	}

	for _, c := range owners {
		c.freeze(f.t)
	}

	var direct sync.WaitGroup

	lives := map[*ledger]uint64{}

	for _, p := range l.ledgers {
		if at := f.named(rows[p.shard].Owner); !at.alive() {
			lives[p] = p.lives.Load()

			direct.Go(func() { knock(ctx, f.t, at, p) })
		}
	}

	f.until(ctx, "everything is served by others", func() error {
		for p, before := range lives {
			if p.lives.Load() == before || p.acked.Load() == 0 {
				return fmt.Errorf("%s is not written yet", p.addr)
			}
		}

		return nil
	})

	for _, c := range owners {
		c.signal(f.t, syscall.SIGCONT)
	}

	direct.Wait()

	for _, c := range owners {
		f.isGivenUp(c)
	}
}
