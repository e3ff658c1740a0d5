//go:build e2e && unix

package e2e_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// signal sends a signal to the process.
func (c *child) signal(t *testing.T, s syscall.Signal) {
	t.Helper()
	fleettest.Must(t, c.Signal(s))
}

// freeze stops the process and returns when it stands still: a signal that was
// sent is not there yet, and what runs on another processor goes on meanwhile.
func (c *child) freeze(t *testing.T) {
	t.Helper()
	c.away.Store(true)
	c.signal(t, syscall.SIGSTOP)

	var s syscall.WaitStatus
	if _, err := syscall.Wait4(c.PID(), &s, syscall.WUNTRACED, nil); err != nil || !s.Stopped() {
		t.Fatalf("%s does not stand still: status %#x, %v", c.Name, s, err)
	}
}

// thaw continues a frozen process.
func (c *child) thaw(t *testing.T) {
	t.Helper()
	c.signal(t, syscall.SIGCONT)
	c.away.Store(false)
}

// quiet starts a fixture without a rollout, under load, and picks an owner that
// leads or does not.
func quiet(ctx context.Context, t *testing.T, leads bool, fence time.Duration) (*fixture, *load, *child, admin.Owner) {
	t.Helper()

	f := newFixture(ctx, t, shards, 0, fence)
	l := newLoad(ctx, t, f)
	l.progressed(ctx, 1)
	l.reported(ctx)

	leader := f.awaitLeader(ctx)
	at := f.nodes[slices.IndexFunc(f.nodes, func(c *child) bool { return (c == leader) == leads })]

	rows, err := f.nodes[0].admin.Owners(ctx, admin.OwnerFilter{Node: at.Name})
	if err != nil || len(rows) != 1 {
		t.Fatalf("the shard of %s: %+v, %v", at.Name, rows, err)
	}

	return f, l, at, rows[0]
}

// An owner dies while nothing moves: its shard is lost and counted, another node
// goes on with it.
func TestOwnerIsKilled(t *testing.T) {
	t.Parallel()

	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprintf("leads: %v", leads), func(t *testing.T) {
			t.Parallel()

			ctx := fleettest.Context(t, 3*within)

			f, l, at, o := quiet(ctx, t, leads, 0)
			at.kill()
			f.awaitSettled(ctx)
			l.progressed(ctx, 2)
			l.close()

			for shard, got := range l.check(ctx, at.Name) {
				if want := map[bool]fate{true: lostByShard, false: kept}[shard == o.Shard]; got != want {
					t.Errorf("the processes of shard %d were %v, want %v", shard, got, want)
				}
			}
		})
	}
}

// An owner stands still for longer than its lease lasts, and goes on before it is
// given up: nobody has answered for it, nothing is lost.
func TestOwnerIsPaused(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f, l, at, o := quiet(ctx, t, false, 0)
	at.freeze(t)

	// What was on its way back is there by now; nothing else may come.
	<-time.After(cluster.DefaultLease)

	before := map[*ledger]uint64{}
	for _, p := range l.ledgers {
		before[p] = p.acked.Load()
	}

	<-time.After(time.Second)

	for _, p := range l.ledgers {
		if now := p.acked.Load(); p.shard == o.Shard && now != before[p] {
			t.Errorf("%s: write %d was acknowledged while its owner stood still", p.addr, now)
		}
	}

	at.thaw(t)
	l.progressed(ctx, 2)
	f.awaitSettled(ctx)
	l.close()
	wantKept(t, l.check(ctx, at.Name))
}

// An owner stands still until it is given up. When it goes on, requests wait in
// its sockets: it answers none of them, and ends.
func TestPausedOwnerIsGivenUp(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f, l, at, o := quiet(ctx, t, false, cluster.DefaultLease)
	at.freeze(t)

	var direct sync.WaitGroup

	for _, p := range l.ledgers {
		if p.shard == o.Shard {
			direct.Go(func() { knock(ctx, t, at, p) })
		}
	}

	f.until(ctx, "every process of the shard is lost", func() error {
		for _, p := range l.ledgers {
			if p.shard == o.Shard && !p.lost.Load() {
				return fmt.Errorf("%s is not", p.addr)
			}
		}

		return nil
	})

	at.signal(t, syscall.SIGCONT)
	direct.Wait()

	f.isGivenUp(at)

	f.awaitSettled(ctx)
	l.progressed(ctx, 2)
	l.close()

	for shard, got := range l.check(ctx, at.Name) {
		if want := map[bool]fate{true: lostByShard, false: kept}[shard == o.Shard]; got != want {
			t.Errorf("the processes of shard %d were %v, want %v", shard, got, want)
		}
	}
}

// isGivenUp waits until a node has ended because the cluster goes on without it.
func (f *fixture) isGivenUp(c *child) {
	f.t.Helper()
	fleettest.Must(f.t, c.Wait(fleettest.Context(f.t, within), 1))

	log, why := c.Log(), "" // as the program says it in the end
	if i := strings.LastIndex(log, "\nnode: "); i >= 0 {
		why, _, _ = strings.Cut(log[i+1:], "\n")
	}

	if !strings.Contains(why, "was fenced by the cluster") {
		f.t.Errorf("%s exited with %q, want that it was fenced", c.Name, why)
	}
}

// knock sends one write to a node that stands still, and waits for it. That node
// must not carry it out; another one may, if it still gets there.
func knock(ctx context.Context, t *testing.T, at *child, p *ledger) {
	t.Helper()

	u := fmt.Sprintf("http://%s/v1/call/%s/%s/poke", at.Addrs.Gateway, p.addr.Kind, p.addr.Key)

	r, err := fleet.Post(ctx, at.http, u, "", "Segue-Request-Id", "direct-"+p.addr.Key)
	if owner := r.Header.Get("Segue-Owner"); err == nil && owner == at.Name {
		t.Errorf("%s was written by %s, which was given up", p.addr, owner)
	}
}

// After a rollout all old nodes stop at once, the leader and every voter among
// them. Nothing is lost, and the new ones can be written.
func TestOldNodesStopAtOnce(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f := newFixture(ctx, t, shards, 3, 0)
	l := newLoad(ctx, t, f)
	l.progressed(ctx, 1)
	f.roll(ctx, f.nodes[0], newRelease, 100)

	if r := f.ended(ctx); r.Phase != admin.Completed {
		t.Errorf("the rollout is %s (%s)", r.Phase, r.Message)
	}

	fleettest.Must(t, fleet.Stop(fleettest.Context(t, within), f.nodes[:shards]...))
	l.notLost(ctx)
}
