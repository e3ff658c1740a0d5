//go:build e2e && unix

package e2e_test

import (
	"context"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A relay is one node that takes the place of the only other one, whose vote goes
// over as well. One of the two is killed on the way.
type relay struct {
	at     step   // the last change of who votes
	victim string // old or new
	goesOn bool   // without the victim; else with it, when it is back with its data directory
	loses  bool   // the victim hosted the processes
}

// relays are all that can happen between one voter and the next. With two, the
// death of who leads stops everything, since nobody can tell it from a cut.
func relays() []relay {
	return []relay{
		{at: addNonvoter, victim: "new", goesOn: true},
		{at: addNonvoter, victim: "old", loses: true},
		{at: promote, victim: "new", goesOn: true, loses: true},
		{at: promote, victim: "old"},
		{at: transfer, victim: "new", loses: true},
		{at: leads, victim: "old", goesOn: true},
		{at: remove, victim: "new", loses: true},
		{at: remove, victim: "old", goesOn: true},
	}
}

// One node replaces the only other one, again and again, while clients write, and
// at every step one of the two is killed.
func TestOneReplacesOne(t *testing.T) {
	t.Parallel() // it waits for leases

	rounds := times(t, 1)

	ctx := fleettest.Context(t, time.Duration(rounds)*8*within)

	f := &fixture{t: t, shards: 1}
	f.place = func(s *nodeSpec) { s.Dir = filepath.Join(f.Dir, "data-"+s.Name) }
	f.form(ctx, 1, 1, 0)

	l := &load{t: t, f: f, revive: true, perShard: perShard}
	l.begin(ctx)
	l.progressed(ctx, 1)

	for range rounds {
		for _, r := range relays() {
			f.relay(ctx, l, r)

			if t.Failed() {
				return
			}
		}
	}

	l.close()
}

// relay is one of them. It leaves one node behind.
func (f *fixture) relay(ctx context.Context, l *load, r relay) {
	f.t.Helper()

	began, lost := time.Now(), l.lost()
	former := f.alive()[0]
	next := f.succeed(ctx, l, r.at, former)
	stopping := r.at != addNonvoter // the former one

	victim := map[string]*child{"old": former, "new": next}[r.victim]
	victim.kill()

	former.free()
	next.free()

	if !r.goesOn {
		l.blocked()
	}

	switch {
	case r.goesOn && victim == next && stopping: // it has nobody to hand over to
		f.ends(former)

		former, stopping = f.restart(former), false
	case !r.goesOn && victim == former:
		former, stopping = f.restart(former), false
	case !r.goesOn:
		next = f.restart(next)
	}

	l.progressed(ctx, 1)

	if former.alive() && next.alive() {
		if !stopping {
			f.until(ctx, "both are ready", func() error { return f.settled(ctx) })
			former.signal(f.t, syscall.SIGTERM)
		}

		f.ends(former)
		l.progressed(ctx, 1)
	}

	if got := l.lost() - lost; (got > 0) != r.loses {
		f.t.Errorf("%+v: %d processes were lost", r, got)
	}

	f.t.Logf("%+v: %v", r, time.Since(began).Round(time.Millisecond))
}

// succeed starts a node of the next release beside the only node, and lets it take over until the given change of voters has
// been made. The node that made the change pauses at that step.
func (f *fixture) succeed(ctx context.Context, l *load, at step, former *child) (next *child) {
	f.t.Helper()

	// A return to the release that the last rollout replaced counts as an undo, and would move the vote before the former node is
	// stopped. One relay changes the release without a rollout, so the cycle needs four releases to avoid such a return.
	releases := []string{oldRelease, newRelease, "1.0.2", "1.0.3"}
	to := releases[(slices.Index(releases, former.spec.Release)+1)%len(releases)]

	f.add(nodeSpec{Release: to})
	next = f.nodes[len(f.nodes)-1]
	f.joined(ctx)

	if at == addNonvoter {
		l.reported(ctx)

		return next
	}

	f.roll(ctx, next, to, 100)

	if r := f.ended(ctx); r.Phase != admin.Completed {
		f.t.Fatalf("the rollout to %s is %s: %s", to, r.Phase, r.Message)
	}

	l.reported(ctx)

	maker := former // of the change
	if at == leads || at == remove {
		maker = next
	}

	if err := maker.stopAt(ctx, at); err != nil {
		f.t.Fatal(err)
	}

	for len(maker.hits) > 0 { // of the last time
		<-maker.hits
	}

	former.signal(f.t, syscall.SIGTERM)

	waiting, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	if _, err := anyHit(waiting, maker); err != nil {
		f.t.Fatalf("nobody came to %s: %v", at, err)
	}

	return next
}

// lost returns how often processes were lost.
func (l *load) lost() uint64 {
	n := uint64(0)
	for _, p := range l.ledgers {
		n += p.lives.Load()
	}

	return n
}

// blocked waits until leases have run out, and checks that nothing is written then.
func (l *load) blocked() {
	l.t.Helper()

	<-time.After(cluster.DefaultLease + tryTimeout/2)

	before := l.answered.Load()

	<-time.After(time.Second)

	if n := l.answered.Load() - before; n > 0 {
		l.t.Errorf("%d writes were acknowledged without a quorum", n)
	}
}
