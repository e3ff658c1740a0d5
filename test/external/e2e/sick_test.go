//go:build netns && e2e

package e2e_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// TestMachineSlowsThenDies gives one of three production nodes a round trip of 1.2 s for five seconds, under writes, and then
// destroys it with its disk. Nothing may be lost, and the mirrors must return without an operator.
func TestMachineSlowsThenDies(t *testing.T) {
	for round, name := range []string{"leader", "follower"} {
		t.Run(name, func(t *testing.T) { slowDownAndDie(fleettest.Context(t, 3*time.Minute), t, round) })
	}
}

func slowDownAndDie(ctx context.Context, t *testing.T, round int) {
	t.Helper()

	const (
		hosts  = 3
		oneWay = 600 * time.Millisecond
		sick   = 5 * time.Second
	)

	s := &scene{w: newWire(t, hosts), fixture: &fixture{t: t, shards: 4 * hosts}}
	s.place = func(n *nodeSpec) {
		n.Production, n.Mirrors = true, 1
		s.onNextHost(n)
	}
	s.form(ctx, hosts, hosts, 0)

	s.l = &load{t: t, f: s.fixture, perShard: 1}
	s.l.begin(ctx)
	idle := s.idleProcesses(5 * s.shards)
	s.l.progressed(ctx, 1)
	s.until(ctx, "every shard has a mirror", func() error { return s.mirrored(ctx) })

	victim := s.pick(ctx, round)
	touches := func(p packet) bool { return p.from == victim || p.to == victim }

	s.w.suffer(func(p packet) (bool, time.Duration) {
		if touches(p) {
			return false, oneWay
		}

		return false, 0
	})
	<-time.After(sick)
	s.w.suffer(func(p packet) (bool, time.Duration) { return touches(p), 0 })
	s.nodes[victim].kill()

	died, survivor := time.Now(), s.nodes[(victim+1)%hosts]

	s.l.progressed(ctx, 2)
	served := time.Since(died)
	s.requireNoLoss(ctx, survivor)
	s.until(ctx, "every shard has a mirror again", func() error { return s.mirrored(ctx) })
	t.Logf("served %v and mirrored %v after the death", served.Round(time.Millisecond), time.Since(died).Round(time.Millisecond))
	s.l.close()

	for _, p := range slices.Concat(s.l.ledgers, idle) {
		if o, err := row(ctx, survivor, p.shard); err != nil || !s.l.holds(ctx, p, survivor, o.Owner) {
			t.Errorf("%s is lost; its shard is %+v, %v", p.addr, o, err)
		}
	}

	s.requireNoLoss(ctx, survivor)
}

// idleProcesses creates processes with one write each.
func (s *scene) idleProcesses(n int) (idle []*ledger) {
	for i := range n {
		p := &ledger{addr: segue.Address{Kind: kindName, Key: fmt.Sprint("idle", i)}}
		p.shard = segue.ShardOf(p.addr, uint32(s.shards))
		p.slowest.Store(&slow{})

		if !s.l.one(p, 1) {
			s.t.Fatalf("failed to create %s", p.addr)
		}

		idle = append(idle, p)
	}

	return idle
}

func (s *scene) requireNoLoss(ctx context.Context, at *child) {
	s.t.Helper()

	if losses, err := lossesOf(ctx, at); err != nil || len(losses) > 0 {
		s.t.Fatalf("the losses are %q, %v; want none", losses, err)
	}
}

// mirrored returns nil if the cluster is at rest, and every shard has a mirror that runs.
func (s *scene) mirrored(ctx context.Context) error {
	rows, err := s.alive()[0].admin.Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		return err
	}

	for _, o := range rows {
		if at := s.named(o.Mirror); at == nil || !at.alive() {
			return fmt.Errorf("shard %d has no running mirror: %+v", o.Shard, o)
		}
	}

	return s.settled(ctx)
}
