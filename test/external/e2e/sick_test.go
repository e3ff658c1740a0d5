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

// TestMachineSlowsThenDies gives one of three machines with production nodes a round trip of 1.2 s for some seconds, under writes,
// and then destroys it with its disk. Nothing may be lost, and the mirrors must return without an operator.
func TestMachineSlowsThenDies(t *testing.T) {
	for round, name := range []string{"leader", "follower"} {
		t.Run(name, func(t *testing.T) { slowDownAndDie(fleettest.Context(t, 3*time.Minute), t, round, false) })
		t.Run(name+" and a second node", func(t *testing.T) { slowDownAndDie(fleettest.Context(t, 3*time.Minute), t, round, true) })
	}
}

func slowDownAndDie(ctx context.Context, t *testing.T, round int, shared bool) {
	t.Helper()

	const (
		hosts  = 3
		oneWay = 600 * time.Millisecond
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
	doomed, sick := []*child{s.nodes[victim]}, 5*time.Second

	if shared {
		doomed, sick = append(doomed, s.addBeside(ctx, victim)), 7*time.Second
	}

	touches := func(p packet) bool { return p.from == victim || p.to == victim }

	s.w.suffer(func(p packet) (bool, time.Duration) {
		if touches(p) {
			return false, oneWay
		}

		return false, 0
	})
	<-time.After(sick)
	s.w.suffer(func(p packet) (bool, time.Duration) { return touches(p), 0 })

	for _, c := range doomed {
		c.kill()
	}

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

// addBeside starts a second production node on a host. Only their boot ID tells the two that they share a machine.
func (s *scene) addBeside(ctx context.Context, host int) *child {
	s.t.Helper()

	h := s.w.hosts[host]
	s.place = func(n *nodeSpec) {
		s.onHost(n, h)
		n.Production, n.Mirrors = true, 1
		n.Bind, n.Data = h.addr.String()+":8946", h.addr.String()+":8947"
		n.Dir = h.disk + "/second"
	}
	s.add(nodeSpec{Release: oldRelease})
	s.joined(ctx)

	members, err := s.nodes[host].admin.Members(ctx)
	if n := count(members, func(m admin.Member) bool { return m.Host == h.bootID() }); err != nil || n != 2 {
		s.t.Fatalf("%d members have the boot ID of %s, want 2: %v", n, h.addr, err)
	}

	return s.nodes[len(s.nodes)-1]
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
