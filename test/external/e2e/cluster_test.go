package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// shards is one for each of the nodes that form a cluster, if a test does not say
// otherwise: then a session is about one shard, and what happens to it is not
// mixed with another one's fate.
const shards = 3

// fixture is a cluster of children.
type fixture struct {
	*fleettest.Fleet // set by form

	t      *testing.T
	fence  time.Duration
	shards int
	place  func(*nodeSpec) // says more about a node, as where it runs; nil: on this machine
	nodes  []*child        // of the test's goroutine

	mu  sync.Mutex // guards the field below
	now []*child   // nodes, for others
}

// newFixture starts voters of the old release, as many as there are shards, waits
// until each owns one, and then starts nodes of the new release. All but hosts of
// the voters are keepers.
func newFixture(ctx context.Context, t *testing.T, hosts, newer int, fence time.Duration) *fixture {
	t.Helper()

	f := &fixture{t: t, fence: fence, shards: shards}
	f.form(ctx, shards, hosts, newer)

	return f
}

// form is newFixture with any number of voters. If none of them hosts, the nodes of
// the new release get all shards.
func (f *fixture) form(ctx context.Context, voters, hosts, newer int) {
	f.t.Helper()

	f.Fleet = fleettest.New(f.t)

	for i := range voters {
		f.add(nodeSpec{Release: oldRelease, Expect: voters, Keeper: i >= hosts})
	}

	if hosts > 0 {
		f.until(ctx, "every shard has an owner and every node is ready", func() error {
			for _, c := range f.nodes {
				if !c.wasReady(ctx) {
					return fmt.Errorf("%s is not ready", c.Name)
				}
			}

			return f.settled(ctx)
		})
	}

	for range newer {
		f.add(nodeSpec{Release: newRelease})
	}

	f.joined(ctx)
}

// joined waits until all nodes that run are members, and ready.
func (f *fixture) joined(ctx context.Context) {
	f.t.Helper()

	f.until(ctx, "the new nodes are members", func() error {
		nodes := f.alive()

		members, err := nodes[0].admin.Members(ctx)
		if err != nil {
			return err
		}

		if n := count(members, func(m admin.Member) bool { return m.Status == admin.StatusAlive }); n != len(nodes) {
			return fmt.Errorf("%d members are alive, want %d", n, len(nodes))
		}

		for _, c := range nodes {
			if !c.wasReady(ctx) {
				return fmt.Errorf("%s is not ready", c.Name)
			}
		}

		return nil
	})
}

// add starts one more node.
func (f *fixture) add(s nodeSpec) {
	f.t.Helper()

	s.Name = fmt.Sprintf("n%d", len(f.nodes)+1)
	s.Cookie = f.Cookie
	s.Shards = uint32(f.shards)
	s.FenceAfter = f.fence

	if len(f.nodes) > 0 {
		s.Join = []string{f.alive()[0].Addrs.Gossip}
	}

	if f.place != nil {
		f.place(&s)
	}

	if s.Bind == "" { // it may start there again
		s.Bind, s.Data = fleettest.Addr(f.t), fleettest.Addr(f.t)
	}

	f.nodes = append(f.nodes, f.start(s))
	f.publish()
}

// restart starts a node again that has ended.
func (f *fixture) restart(c *child) *child {
	f.t.Helper()

	c.spec.Bind, c.spec.Data = c.Addrs.Gossip, c.Addrs.Data // where the others look for it
	again := f.start(c.spec)
	again.serves.Store(true) // clients do not know that it was away
	f.nodes[slices.Index(f.nodes, c)] = again
	f.publish()

	return again
}

// publish tells the load which nodes there are.
func (f *fixture) publish() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.now = slices.Clone(f.nodes)
}

// started returns all nodes.
func (f *fixture) started() []*child {
	f.mu.Lock()
	defer f.mu.Unlock()

	return slices.Clone(f.now)
}

// alive returns the nodes that run.
func (f *fixture) alive() []*child {
	return slices.DeleteFunc(f.started(), func(c *child) bool { return !c.alive() })
}

// named returns the node of a name.
func (f *fixture) named(name string) *child {
	i := slices.IndexFunc(f.nodes, func(c *child) bool { return c.Name == name })
	if i < 0 {
		return nil
	}

	return f.nodes[i]
}

// leader returns the node that leads, nil if the nodes that run name none, or
// several.
func (f *fixture) leader(ctx context.Context) *child {
	name := ""

	for _, c := range f.alive() {
		s, err := c.admin.Status(ctx)
		if err != nil || s.Leader == "" || (name != "" && s.Leader != name) {
			return nil
		}

		name = s.Leader
	}

	return f.named(name)
}

// awaitLeader waits until the nodes that run name one leader, and returns it.
func (f *fixture) awaitLeader(ctx context.Context) (leader *child) {
	f.t.Helper()
	f.until(ctx, "there is a leader", func() error {
		leader = f.leader(ctx)
		if leader == nil {
			return errors.New("there is none, or not for every node")
		}

		return nil
	})

	return leader
}

// until calls check until it returns nil.
func (f *fixture) until(ctx context.Context, condition string, check func() error) {
	f.t.Helper()

	poller := fleet.Poller{Timeout: within, Interval: 20 * time.Millisecond}
	fleettest.Must(f.t, poller.Until(ctx, condition, func(context.Context) error { return check() }))
}

func (f *fixture) awaitSettled(ctx context.Context) {
	f.t.Helper()
	f.until(ctx, "the cluster is at rest", func() error { return f.settled(ctx) })
}

// settled returns nil if all nodes that run have the same table, in which every
// shard has an owner that runs, and nothing is under way.
func (f *fixture) settled(ctx context.Context) error {
	var first []admin.Owner

	for i, c := range f.alive() {
		rows, err := c.admin.Owners(ctx, admin.OwnerFilter{})

		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", c.Name, err)
		case len(rows) != f.shards:
			return fmt.Errorf("%s knows %d shards", c.Name, len(rows))
		case i == 0:
			first = rows
		}

		if diff := cmp.Diff(first, rows); diff != "" {
			return fmt.Errorf("%s disagrees about the owners (-want +got):\n%s", c.Name, diff)
		}
	}

	for _, o := range first {
		if at := f.named(o.Owner); at == nil || !at.alive() || o.Session != 0 || o.Assigned != "" {
			return fmt.Errorf("shard %d is not at rest: %+v", o.Shard, o)
		}
	}

	return nil
}

// row returns the row of a shard as a node sees it.
func row(ctx context.Context, at *child, shard segue.ShardID) (admin.Owner, error) {
	rows, err := at.admin.Owners(ctx, admin.OwnerFilter{Shards: []segue.ShardID{shard}})
	if err == nil && len(rows) != 1 {
		err = fmt.Errorf("%d rows of shard %d", len(rows), shard)
	}

	if err != nil {
		return admin.Owner{}, err
	}

	return rows[0], nil
}

// lossesOf returns what a node lists as lost, without what does not matter here.
func lossesOf(ctx context.Context, at *child) ([]string, error) {
	list, err := at.admin.Losses(ctx)
	if err != nil {
		return nil, err
	}

	var lines []string
	for _, l := range list {
		lines = append(lines, lossLine(l.Shard, l.Node, l.Count, l.Processes))
	}

	slices.Sort(lines)

	return lines, nil
}

func lossLine(shard segue.ShardID, node string, n uint64, names []string) string {
	return fmt.Sprintf("shard %d with %s: %d %s", shard, node, n, strings.Join(names, " "))
}

func count[T any](list []T, match func(T) bool) int {
	n := 0

	for _, x := range list {
		if match(x) {
			n++
		}
	}

	return n
}
