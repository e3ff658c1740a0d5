package e2e_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// victim is who is killed, by its part in the session.
type victim string

const (
	theSource victim = "source"
	theTarget victim = "target"
	nobodyYet victim = "" // the leader, which is neither
)

// A kill is one case: when a session comes to a step, one node is killed.
type kill struct {
	at     step
	victim victim
	leads  victim // the end of the session that leads; else a node that is neither
	hosts  int    // nodes of the old release that own shards; 0 is all
	newer  int    // nodes of the new release; 0 is 2
	abort  bool   // a person aborts the rollout when some processes were flipped

	want  []fate      // what may become of the session's shard
	phase admin.Phase // of the rollout, in the end; "" is completed
	says  string      // a part of what the rollout says then
}

// session is who takes part in the move of a shard.
type session struct{ source, target *child }

// run is a kill under way.
type run struct {
	*fixture

	k        kill
	l        *load
	leading  *child
	sessions map[segue.ShardID]session
	opened   map[segue.ShardID]bool // sessions that have reached flipping
	arrived  chan arrival
	held     []arrival // that stay until the kill
}

// arrival is a hit of a node.
type arrival struct {
	hit

	at *child
}

func (k kill) run(t *testing.T) {
	t.Helper()

	ctx := fleettest.Context(t, 3*within)

	began := time.Now()
	f := newFixture(ctx, t, cmp.Or(k.hosts, shards), cmp.Or(k.newer, 2), 0)
	r := &run{fixture: f, k: k, l: newLoad(ctx, t, f), sessions: map[segue.ShardID]session{}, arrived: make(chan arrival)}
	r.l.progressed(ctx, 1)
	r.leading = f.awaitLeader(ctx)

	if k.hosts == 1 && r.leading == f.nodes[0] { // there is no other source
		r.k.leads = theSource
	}

	to := newRelease
	if k.leads == theTarget { // the voters are of the old release
		r.roll(ctx, r.nodes[0], to, 100)
		r.ended(ctx)
		r.until(ctx, "the rollout has settled", func() error { return f.settled(ctx) })

		to = oldRelease
	}

	r.l.reported(ctx)
	formed := time.Since(began)

	r.arm(ctx)
	r.roll(ctx, r.nodes[0], to, 100)

	stopped := r.await(ctx)
	s := r.sessions[stopped.Shard]
	dead := map[victim]*child{theSource: s.source, theTarget: s.target, nobodyYet: r.leading}[k.victim]

	dead.kill()
	t.Logf("killed %s at %s of shard %d, from %s to %s, led by %s, after %v", dead.Name, k.at, stopped.Shard, s.source.Name,
		s.target.Name, r.leading.Name, time.Since(began))

	killed := time.Now()

	r.disarm(ctx, stopped)
	r.finish(ctx, dead, stopped.Shard)
	t.Logf("formed in %v, over %v after the kill", formed, time.Since(killed))
}

// roll starts a rollout through a node: in stages that reach so many percent of the
// shards, or in those that are usual.
func (f *fixture) roll(ctx context.Context, through *child, to string, stages ...int) {
	f.t.Helper()

	req := admin.StartRequest{To: to, Stages: stages, RequestID: rand.Text()}
	f.until(ctx, "the rollout is started", func() error {
		_, err := through.admin.StartRollout(ctx, req)

		return err
	})
}

// arm makes the nodes stop at the step, and before that at the opening of
// sessions, where it is seen who takes part.
func (r *run) arm(ctx context.Context) {
	r.t.Helper()

	for _, c := range r.nodes {
		steps := []step{opening, r.k.at}
		if r.k.abort {
			steps = append(steps, flipping, flipped)
		}

		if err := c.stopAt(ctx, steps...); err != nil {
			r.t.Fatal(err)
		}

		go func() {
			for {
				select {
				case h := <-c.hits:
					select {
					case r.arrived <- arrival{h, c}:
					case <-ctx.Done():
						return
					}
				case <-ctx.Done():
					return
				}
			}
		}()
	}
}

// await lets everybody go on until the wanted session has come to the step.
func (r *run) await(ctx context.Context) arrival {
	r.t.Helper()

	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	aborted := false
	r.opened = map[segue.ShardID]bool{}

	for {
		var a arrival

		select {
		case a = <-r.arrived:
		case <-ctx.Done():
			r.t.Fatalf("no session came to %s", r.k.at)
		}

		if a.Step == opening {
			r.meet(ctx, a)
		}

		if a.Step == flipping {
			r.opened[a.Shard] = true
		}

		if a.Step == flipped { // which knows no shard: a source has one
			for shard, s := range r.sessions {
				if s.source == a.at {
					a.Shard = shard
				}
			}
		}

		switch wanted := r.wanted(a.Shard); {
		case wanted && a.Step == r.k.at:
			return a
		case a.Step == flipped && r.k.abort:
			r.held = append(r.held, a) // otherwise every process would flip before the source learns of the abort
		default:
			a.at.letGo(a.hit)
		}

		if !aborted && r.abortable() {
			aborted = true

			r.abort(ctx)
		}
	}
}

// abortable reports whether a wanted session is open and its source is paused at a step. A session that is aborted before it
// has opened skips the step "aborting".
func (r *run) abortable() bool {
	for shard, s := range r.sessions {
		if r.wanted(shard) && r.opened[shard] && slices.ContainsFunc(r.held, func(a arrival) bool { return a.at == s.source }) {
			return true
		}
	}

	return false
}

// meet notes who takes part in a session that is about to be opened.
func (r *run) meet(ctx context.Context, a arrival) {
	r.t.Helper()

	// A node that is held at a step may not answer, and others can be held without the test knowing yet.
	others := slices.DeleteFunc(slices.Clone(r.nodes), func(c *child) bool { return c == a.at })
	tries := 0

	r.until(ctx, "the assignment is seen", func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()

		c := others[tries%len(others)]
		tries++

		o, err := row(ctx, c, a.Shard)
		if err != nil || o.Assigned == "" {
			return fmt.Errorf("%s: %+v, %w", c.Name, o, err)
		}

		r.sessions[a.Shard] = session{r.named(o.Owner), r.named(o.Assigned)}

		return nil
	})
}

// wanted reports whether the leader has the part in the session that it should
// have.
func (r *run) wanted(shard segue.ShardID) bool {
	s := r.sessions[shard]

	switch r.k.leads {
	case theSource:
		return s.source == r.leading
	case theTarget:
		return s.target == r.leading
	case nobodyYet:
		return s.source != nil && s.source != r.leading && s.target != r.leading
	}

	return false
}

// abort turns the rollout back.
func (r *run) abort(ctx context.Context) {
	r.t.Helper()

	r.until(ctx, "the rollout is aborted", func() error {
		_, err := r.nodes[0].admin.AbortRollout(ctx, 0, admin.AbortRequest{Reason: "a test"})

		return err
	})
}

// disarm lets everybody go on.
func (r *run) disarm(ctx context.Context, stopped arrival) {
	r.t.Helper()

	go func() {
		for {
			select {
			case a := <-r.arrived:
				a.at.letGo(a.hit)
			case <-ctx.Done():
				return
			}
		}
	}()

	for _, a := range append(r.held, stopped) {
		if a.at.alive() {
			a.at.letGo(a.hit)
		}
	}

	for _, c := range r.alive() {
		if err := c.stopAt(ctx); err != nil {
			r.t.Fatal(err)
		}
	}
}

// finish waits until everything is at rest again and compares.
func (r *run) finish(ctx context.Context, dead *child, shard segue.ShardID) {
	r.t.Helper()

	want := cmp.Or(r.k.phase, admin.Completed)
	if got := r.ended(ctx); got.Phase != want || !strings.Contains(got.Message, r.k.says) {
		r.t.Errorf("the rollout is %s (%q), want %s (%q)", got.Phase, got.Message, want, r.k.says)
	}

	r.awaitSettled(ctx)
	r.l.progressed(ctx, 2)
	r.l.close()

	fates := r.l.check(ctx, dead.Name)
	if !slices.Contains(r.k.want, fates[shard]) {
		r.t.Errorf("the processes of the session were %v, want one of %v", fates[shard], r.k.want)
	}

	r.t.Logf("the processes of the session were %v; all: %v", fates[shard], fates)
}

// The shortest of the matrix: the source is killed when some of its processes
// have changed hands. They go on at the target; the others are named as lost.
func TestSourceIsKilled(t *testing.T) {
	t.Parallel()

	kill{at: flipped, victim: theSource, want: []fate{kept | lostByName}}.run(t)
}
