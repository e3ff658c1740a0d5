//go:build e2e || soak

package e2e_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// way is the sort of move in which a step is reached.
type way string

const (
	forth   way = "in a rollout"
	undone  way = "in an abort"
	baking  way = "in a bake"
	swapped way = "on the way back out of a bake"
)

// arrow is one case: at a step of a session, a node is killed.
type arrow struct {
	at     step
	way    way
	victim victim

	// Of the processes of the shard in question: some are lost for certain, or may be.
	loses, may bool
}

func (a arrow) String() string {
	who := string(a.victim)
	if a.victim == nobodyYet {
		who = "leader"
	}

	return fmt.Sprintf("%s %s: %s", a.at, a.way, who)
}

// arrows is every step of the protocol with every victim, as docs/internals/failures.md
// has them: what a source has that is not at the target is lost with it,
// and what a target has once it is the owner, unless there is a mirror.
func arrows() []arrow {
	var list []arrow

	for _, s := range []struct {
		at  step
		way way
		// What may be lost with the source, and with the target: "", "may" or "all".
		source, target string
	}{
		{opening, forth, "all", ""},
		{ready, forth, "all", ""},
		{flipping, forth, "all", ""},
		// The source does not wait for the target to read the roster, and cuts busy processes over all at once.
		{gets(handoff.FrameRoster), forth, "may", ""},
		{gets(handoff.FrameFlip), forth, "may", ""},
		{executing, forth, "may", ""},
		{gets(handoff.FrameActive), forth, "may", ""},
		// All may be at the target by then, and the Commit on its way.
		{gets(handoff.FrameForward), forth, "may", "may"},
		{gets(handoff.FrameResult), forth, "may", "may"},
		{committing, forth, "", "may"},
		{owner, forth, "", "all"},
		{gets(handoff.FrameClose), forth, "", "all"},
		{forwarding, forth, "", "all"},
		{aborting, undone, "may", ""},
		{gets(handoff.FrameMirror), baking, "", ""},
		{gets(handoff.FrameConfirm), baking, "", ""},
		{gets(handoff.FrameSwapBack), swapped, "", ""},
	} {
		list = append(list,
			arrow{at: s.at, way: s.way, victim: theSource, loses: s.source == "all", may: s.source != ""},
			arrow{at: s.at, way: s.way, victim: theTarget, loses: s.target == "all", may: s.target != ""},
			arrow{at: s.at, way: s.way, victim: nobodyYet},
		)
	}

	return list
}

// circuit is a cluster that stays while its nodes are killed and started again.
// Keepers vote, so that the leader is no end of a session.
type circuit struct {
	*fixture

	whole *testing.T // the test that the cluster is for

	p    *public
	seen uint64 // raft index of the last loss that was accounted for
}

func newCircuit(ctx context.Context, t *testing.T) *circuit {
	t.Helper()

	c := &circuit{whole: t, fixture: &fixture{t: t, shards: shards}}
	c.form(ctx, 3, 0, 2)

	for range 2 {
		c.add(nodeSpec{Release: oldRelease})
	}

	c.joined(ctx)
	c.until(ctx, "every shard has an owner", func() error { return c.settled(ctx) })
	c.p = newPublic(c.fixture, 5)

	return c
}

// in lets a test of its own use the cluster.
func (c *circuit) in(t *testing.T, f func()) {
	t.Helper()

	c.t, c.p.t = t, t
	defer func() { c.t, c.p.t = c.whole, c.whole }()

	f()
}

// again starts a node that was killed.
func (c *circuit) again(dead *child) {
	c.t.Helper()

	dead.spec.Join = []string{c.alive()[0].Addrs.Gossip}
	c.restart(dead)
}

// run takes the cluster through one case, with clients.
func (c *circuit) run(ctx context.Context, a arrow) {
	c.t.Helper()

	began := time.Now()

	c.until(ctx, "every process was reported with a lease", func() error { return c.counted(ctx, len(c.p.tales)) })
	c.until(ctx, "one of the voters can be lost", func() error { return c.safe(ctx) })

	closed := c.p.open(ctx)
	shard, dead := c.strike(ctx, a)
	struck := time.Since(began)

	c.end(ctx, a)
	c.again(dead)
	c.joined(ctx)
	c.awaitSettled(ctx)
	closed()

	missing := c.p.account()
	c.reported(ctx, missing)
	c.p.revive(ctx, missing)

	if n := len(missing[shard]); (n > 0 && !a.may) || (n == 0 && a.loses) {
		c.t.Errorf("%v: of shard %d %d processes were lost", a, shard, n)
	}

	c.t.Logf("%v, %s, after %v; over after %v; lost: %v", a, dead.Name, struck.Round(time.Millisecond),
		time.Since(began).Round(time.Millisecond), missing)
}

// strike brings a session to the step, kills, and lets everybody else go on. Some
// steps are there only if a request meets a process on its way: if none did, all
// shards move once more.
func (c *circuit) strike(ctx context.Context, a arrow) (segue.ShardID, *child) {
	c.t.Helper()

	before := c.rows(ctx)

	var (
		meant    map[segue.ShardID]admin.Owner // where shards should go, if they turn back
		revision segue.Revision
	)

	switch a.way {
	case forth:
		c.stop(ctx, a.at)
		revision = c.begin(ctx, 0)
	case undone:
		c.stop(ctx, gets(handoff.FrameActive), a.at)
		revision = c.begin(ctx, 0)

		first, ok := c.await(ctx, gets(handoff.FrameActive), revision)
		if !ok {
			return c.strike(ctx, a)
		}

		meant = c.leaving(ctx, before)

		c.until(ctx, "the rollout is aborted", func() error {
			_, err := c.keeper().admin.AbortRollout(ctx, 0, admin.AbortRequest{})

			return err
		})

		defer first.at.letGo(first.hit)
	case baking, swapped:
		revision = c.begin(ctx, time.Hour)
		c.baking(ctx)

		before = c.rows(ctx)
		c.stop(ctx, a.at)

		if a.way == swapped {
			c.until(ctx, "the undo is started", func() error {
				r, err := c.keeper().admin.UndoRollout(ctx, admin.UndoRequest{RequestID: fmt.Sprint("undo-", c.p.ids.Add(1))})
				revision = r.Revision

				return err
			})
		}
	}

	hit, ok := c.await(ctx, a.at, revision)
	if !ok {
		return c.strike(ctx, a)
	}

	source, target := before[hit.Shard].Mirror, before[hit.Shard].Owner

	if a.way != baking {
		if meant == nil {
			meant = c.leaving(ctx, before)
		}

		source, target = target, cmp.Or(meant[hit.Shard].Assigned, meant[hit.Shard].Owner)
	}

	dead := map[victim]*child{theSource: c.named(source), theTarget: c.named(target), nobodyYet: nil}[a.victim]

	if a.victim == nobodyYet {
		dead = c.awaitLeader(ctx)
	}

	if dead == nil {
		c.t.Fatalf("%v: who is to be killed of %q and %q?", a, source, target)
	}

	dead.kill()

	for _, n := range c.alive() {
		n.free()
	}

	return hit.Shard, dead
}

// stop makes every node stop at some steps from now on.
func (c *circuit) stop(ctx context.Context, at ...step) {
	c.t.Helper()

	for _, n := range c.alive() {
		if err := n.stopAt(ctx); err != nil {
			c.t.Fatal(err)
		}

		for len(n.hits) > 0 { // of the last time
			n.letGo(<-n.hits)
		}

		if err := n.stopAt(ctx, at...); err != nil {
			c.t.Fatal(err)
		}
	}
}

// await waits until a node stands at a step. Those that stand at another one go on.
// It returns false if the rollout ended before.
func (c *circuit) await(ctx context.Context, at step, revision segue.Revision) (found arrival, ok bool) {
	c.t.Helper()

	c.until(ctx, "a session has come to "+string(at), func() error {
		r, err := c.keeper().admin.Rollout(ctx, revision)

		for _, n := range c.alive() {
			for len(n.hits) > 0 {
				h := <-n.hits
				if h.Step == at {
					found, ok = arrival{h, n}, true

					return nil
				}

				n.letGo(h)
			}
		}

		if err == nil && r.Phase.Ended() {
			return nil
		}

		return errors.Join(errors.New("none has"), err)
	})

	return found, ok
}

// begin starts a rollout to the release that has nothing, and returns its revision.
func (c *circuit) begin(ctx context.Context, bake time.Duration) (revision segue.Revision) {
	c.t.Helper()

	to := newRelease
	if c.named(c.rows(ctx)[0].Owner).spec.Release == newRelease {
		to = oldRelease
	}

	req := admin.StartRequest{To: to, Stages: []int{100}, BakeMS: bake.Milliseconds(), RequestID: fmt.Sprint("to-", c.p.ids.Add(1))}
	c.until(ctx, "the rollout is started", func() error {
		r, err := c.keeper().admin.StartRollout(ctx, req)
		revision = r.Revision

		return err
	})

	return revision
}

// end waits for the end of what strike began.
func (c *circuit) end(ctx context.Context, a arrow) {
	c.t.Helper()

	if a.way == baking { // and again, if it moves what a mirror took over
		c.until(ctx, "the rollout is finalized", func() error {
			r, err := c.keeper().admin.Rollout(ctx, 0)
			if err != nil || r.Phase.Ended() {
				return err
			}

			if r.Phase == admin.Baking {
				_, err = c.keeper().admin.FinalizeRollout(ctx, r.Revision)
			}

			return errors.Join(fmt.Errorf("it is %s", r.Phase), err)
		})
	}

	if r := c.ended(ctx); r.Phase != admin.Completed && (a.way != undone || r.Phase != admin.RolledBack) {
		c.t.Errorf("%v: rollout %d is %s: %s", a, r.Revision, r.Phase, r.Message)
	}
}

// keeper returns a node that stands at no step.
func (c *circuit) keeper() *child {
	return c.alive()[slices.IndexFunc(c.alive(), func(n *child) bool { return n.spec.Keeper })]
}

// rows returns all shards.
func (c *circuit) rows(ctx context.Context) map[segue.ShardID]admin.Owner {
	c.t.Helper()

	all := map[segue.ShardID]admin.Owner{}

	c.until(ctx, "a node tells who owns what", func() error {
		list, err := c.keeper().admin.Owners(ctx, admin.OwnerFilter{})
		for _, o := range list {
			all[o.Shard] = o
		}

		return err
	})

	return all
}

// leaving returns all shards once each of them is to go elsewhere, or is there.
func (c *circuit) leaving(ctx context.Context, before map[segue.ShardID]admin.Owner) map[segue.ShardID]admin.Owner {
	c.t.Helper()

	var now map[segue.ShardID]admin.Owner

	c.until(ctx, "every shard is to go elsewhere", func() error {
		now = c.rows(ctx)

		for shard, o := range now {
			if o.Assigned == "" && o.Owner == before[shard].Owner {
				return fmt.Errorf("shard %d stays at %s", shard, o.Owner)
			}
		}

		return nil
	})

	return now
}

// safe returns nil if the cluster survives the death of any node.
func (c *circuit) safe(ctx context.Context) error {
	members, err := c.keeper().admin.Members(ctx)
	if err != nil {
		return err
	}

	voters := 0

	for _, m := range members {
		if m.Raft == admin.RaftVoter || m.Raft == admin.RaftLeader {
			voters++
		}
	}

	if voters != 3 {
		return fmt.Errorf("%d nodes vote", voters)
	}

	return nil
}

// reported waits until every node lists exactly what is missing: by name, or the
// whole of a shard by its number.
func (c *circuit) reported(ctx context.Context, missing map[segue.ShardID][]string) {
	c.t.Helper()

	last := c.seen

	c.until(ctx, "exactly what is missing is reported", func() error {
		for _, n := range c.alive() {
			list, err := n.admin.Losses(ctx)
			if err != nil {
				return err
			}

			got := map[segue.ShardID]uint64{}

			for _, l := range list {
				if l.Index <= c.seen || l.Count == 0 {
					continue
				}

				last = max(last, l.Index)
				got[l.Shard] += l.Count

				if names := missing[l.Shard]; len(l.Processes) > 0 && !slices.Equal(l.Processes, names) {
					return fmt.Errorf("%s lists %+v, missing are %q", n.Name, l, names)
				}
			}

			want := map[segue.ShardID]uint64{}
			for shard, names := range missing {
				want[shard] = uint64(len(names))
			}

			if !maps.Equal(got, want) {
				return fmt.Errorf("%s lists %v lost processes by shard, missing are %v", n.Name, got, want)
			}
		}

		return nil
	})

	c.seen = last
}

// One cluster goes through every arrow of the protocol, and loses a node at each.
// What clients saw of every process is the history of one process; what is missing
// is what had to be, and is reported.
func TestArrows(t *testing.T) { //nolint:tparallel // each arrow goes on with the cluster that the last one left
	t.Parallel()

	ctx := fleettest.Context(t, 10*time.Minute)

	c := newCircuit(ctx, t)

	for _, a := range arrows() {
		if !t.Failed() { // else the cluster may be in any state
			t.Run(a.String(), func(t *testing.T) { c.in(t, func() { c.run(ctx, a) }) })
		}
	}
}
