//go:build netns && e2e

package e2e_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	newer     = 3                       // nodes of the new release
	givenUp   = 12 * time.Second        // longer than most faults last
	oneViewIn = 10 * time.Second        // after the end of a fault
	rolledIn  = 30 * time.Second        // likewise, a rollout has ended or says what it needs
	short     = 3 * time.Second         // less than the default lease
	long      = 5500 * time.Millisecond // more than that, less than givenUp
)

// A scene is a cluster of which each node has a host of its own.
type scene struct {
	*fixture

	l *load
	w *wire
}

// A cluster of six hosts goes through one fault after the other, at rest and in
// the middle of a rollout, while every process is written. After each it is of one
// mind within seconds, rollouts end, and whatever was acknowledged is there or is
// reported as lost. The variable E2E_FAULT picks faults by a part of their names.
func TestFaults(t *testing.T) {
	ctx := fleettest.Context(t, 10*time.Minute)

	s := newScene(ctx, t)

	for i, o := range ordeals() {
		if !strings.Contains(o.name, os.Getenv("E2E_FAULT")) {
			continue
		}

		s.suffer(ctx, &o, "at rest", func() (int, func()) { return s.pick(ctx, i), func() {} })

		if !o.atRest {
			s.suffer(ctx, &o, "in a rollout", func() (int, func()) { return s.halfway(ctx, i) })
		}
	}

	s.l.close()
	s.account(ctx)
	s.blackOut(ctx)
}

var faultSeed = flag.Uint64("fault-seed", 0, "selects the failover times of TestFaults: the default, the shortest or a mix")

// drawFailover returns the failover times that are assigned to the hosts in turn.
func drawFailover(t *testing.T) []time.Duration {
	t.Helper()

	settings := [][]time.Duration{{0}, {2 * time.Second}, {2 * time.Second, 3 * time.Second, 2 * time.Second, 0, 8 * time.Second}}
	drawn := settings[*faultSeed%uint64(len(settings))]
	t.Logf("seed %d: failover after %v", *faultSeed, drawn)

	return drawn
}

func newScene(ctx context.Context, t *testing.T) *scene {
	t.Helper()

	s := &scene{w: newWire(t, shards+newer), fixture: &fixture{t: t, fence: givenUp, shards: shards}}
	failover := drawFailover(t)
	s.place = func(n *nodeSpec) {
		n.Failover = failover[len(s.nodes)%len(failover)]
		s.onNextHost(n)
	}
	s.form(ctx, shards, shards, newer)

	s.l = &load{t: t, f: s.fixture, revive: true, perShard: 6}
	s.l.begin(ctx)
	s.l.progressed(ctx, 1)

	return s
}

// onNextHost places a node on the first unused host.
func (s *scene) onNextHost(n *nodeSpec) { s.onHost(n, s.w.hosts[len(s.nodes)]) }

// onHost places a node on a host, as the first one there.
func (s *scene) onHost(n *nodeSpec, h *host) {
	n.Bind = h.addr.String() + gossipPort
	n.Data = h.addr.String() + dataPort
	n.Admin = "unix://" + filepath.Join(s.Dir, n.Name)
	n.Dir = h.disk + "/data"
	n.on = h.machine()
	n.Join = nil

	for _, other := range s.w.hosts[:shards] {
		if other != h {
			n.Join = append(n.Join, other.addr.String()+gossipPort)
		}
	}
}

// suffer takes the cluster through one ordeal. Prepare says whom it hits, and how
// what it has stopped for that goes on.
func (s *scene) suffer(ctx context.Context, o *ordeal, when string, prepare func() (victim int, resume func())) {
	s.t.Helper()
	s.l.reported(ctx)

	victim, resume := prepare()
	what := fmt.Sprintf("%s %s, %s", s.nodes[victim].Name, o.name, when)

	var (
		written              uint64
		view, rolled, rested wait
	)

	_, late, _ := s.l.measured(ctx, func() {
		before := s.l.answered.Load()

		o.begin(s, victim)
		resume()
		<-time.After(o.lasts)

		written = s.l.answered.Load() - before

		s.w.heal()

		if o.end != nil {
			o.end(s, victim)
		}

		healed := time.Now()
		view = s.wait(ctx, healed, what+": all nodes have the same view", func() error { return s.agree(ctx) })
		rolled = s.wait(ctx, healed, what+": the rollout has ended", func() error { return s.over(ctx) })
		rested = s.wait(ctx, healed, what+": the cluster is at rest", func() error { return s.settled(ctx) })
	})

	s.l.progressed(ctx, 1)
	s.t.Logf("%s: %d writes meanwhile; one view after %v, at rest after %v, timers were late by %v", what, written, view, rested, late.Max())

	if view.took > oneViewIn+hops*late.Max() || rolled.took > rolledIn+hops*late.Max() {
		s.t.Errorf("%s: one view after %v, want %v; the rollout has ended after %v, want %v", what, view, oneViewIn, rolled, rolledIn)
	}
}

// A wait is how long something took after the end of a fault, and what stood in the
// way at last.
type wait struct {
	took time.Duration
	last error
}

func (w wait) String() string {
	text := w.took.Round(time.Millisecond).String()
	if w.last != nil && w.took > oneViewIn/4 {
		text += fmt.Sprintf(" (%v)", w.last)
	}

	return text
}

// wait waits until ok returns nil.
func (s *scene) wait(ctx context.Context, since time.Time, what string, ok func() error) wait {
	s.t.Helper()

	var w wait

	s.until(ctx, what, func() error {
		err := ok()
		if err != nil {
			w.last = err
		}

		return err
	})

	w.took = time.Since(since)

	return w
}

// agree returns nil if every node sees all of them alive, with a lease, and the
// same leader.
func (s *scene) agree(ctx context.Context) error {
	if s.leader(ctx) == nil {
		return errors.New("they do not name one leader")
	}

	for _, c := range s.nodes {
		members, err := c.admin.Members(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}

		if len(members) != len(s.nodes) {
			return fmt.Errorf("%s sees %d nodes", c.Name, len(members))
		}

		for _, m := range members {
			if m.Status != admin.StatusAlive || m.Lease != admin.LeaseRuns {
				return fmt.Errorf("%s sees %s as %s, %s, lease %s: %s", c.Name, m.Node, m.Status, m.State, m.Lease, m.Note)
			}
		}
	}

	return nil
}

// pick returns an owner, the leader in every other round if that is one.
func (s *scene) pick(ctx context.Context, round int) int {
	s.t.Helper()

	victim := -1

	s.until(ctx, "there is a leader", func() error {
		leader := s.leader(ctx)
		if leader == nil {
			return errors.New("there is none")
		}

		rows, err := leader.admin.Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			return err
		}

		for _, o := range rows {
			if i := slices.Index(s.nodes, s.named(o.Owner)); victim < 0 || (s.nodes[i] == leader) == (round%2 == 0) {
				victim = i
			}
		}

		return nil
	})

	return victim
}

// halfway starts a rollout to the other release and returns when a session has
// flipped a part of its processes: one of its two ends, and what lets all sessions
// go on.
func (s *scene) halfway(ctx context.Context, round int) (victim int, resume func()) {
	s.t.Helper()

	to := newRelease
	if s.named(s.rows(ctx)[0].Owner).spec.Release == newRelease {
		to = oldRelease
	}

	for _, c := range s.nodes {
		if err := c.stopAt(ctx, flipped); err != nil {
			s.t.Fatal(err)
		}

		for len(c.hits) > 0 { // of the last time
			<-c.hits
		}
	}

	s.roll(ctx, s.nodes[0], to, 100)

	waiting, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	source, err := anyHit(waiting, s.nodes...)
	if err != nil {
		s.t.Fatalf("no session flipped a process: %v", err)
	}

	victim = slices.Index(s.nodes, source)

	for _, o := range s.rows(ctx) {
		if o.Owner == source.Name && round%2 == 1 && o.Assigned != "" {
			victim = slices.Index(s.nodes, s.named(o.Assigned))
		}
	}

	return victim, func() {
		for _, c := range s.nodes {
			c.free()
		}
	}
}

// rows returns all shards as the first node sees them.
func (s *scene) rows(ctx context.Context) []admin.Owner {
	s.t.Helper()

	rows, err := s.nodes[0].admin.Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		s.t.Fatal(err)
	}

	return rows
}

// over returns nil if the newest rollout, if there was one, has ended for every
// node.
func (s *scene) over(ctx context.Context) error {
	for _, c := range s.nodes {
		r, err := c.admin.Rollout(ctx, 0)
		if !errors.Is(err, segue.ErrNotFound) && (err != nil || !r.Phase.Ended()) {
			return fmt.Errorf("%s: rollout %d is %s, %+v: %s %w", c.Name, r.Revision, r.Phase, r.Share, r.Message, err)
		}
	}

	return nil
}

// blackOut ends all nodes at once. They find each other again, and what is lost can
// be made anew.
func (s *scene) blackOut(ctx context.Context) {
	s.t.Helper()

	for _, c := range s.nodes {
		c.kill()
	}

	for i := range s.nodes {
		s.again(i)
	}

	took := s.wait(ctx, time.Now(), "after a power failure all nodes have the same view", func() error { return s.agree(ctx) })

	l := &load{t: s.t, f: s.fixture, revive: true, perShard: 6}
	l.begin(ctx)
	l.progressed(ctx, 2)
	l.close()
	s.t.Logf("power failure: one view after %v", took)
}

// account compares what every process holds with what was acknowledged, and what
// the cluster says it has lost with what its clients found missing.
func (s *scene) account(ctx context.Context) {
	s.t.Helper()

	missing := uint64(0)
	owners := map[segue.ShardID]string{}

	for _, o := range s.rows(ctx) {
		owners[o.Shard] = o.Owner
	}

	for i, p := range s.l.ledgers {
		missing += p.lives.Load()

		if !s.l.holds(ctx, p, s.nodes[i%len(s.nodes)], owners[p.shard]) {
			s.t.Errorf("%s is lost, although nothing failed since it was written", p.addr)
		}
	}

	for _, c := range s.nodes {
		losses, err := c.admin.Losses(ctx)
		if err != nil {
			s.t.Fatal(err)
		}

		reported := uint64(0)
		for _, l := range losses {
			reported += l.Count
		}

		if reported != missing {
			s.t.Errorf("%s lists %d lost processes, clients missed %d: %+v", c.Name, reported, missing, losses)
		}
	}

	s.t.Logf("%d writes, %d processes were lost with their nodes", s.l.answered.Load(), missing)
}
