//go:build scenarios

package service_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

type restartCase struct {
	durability    node.Durability
	crash, rewind bool
	want          string
}

func TestOnlyARestartThatMayLoseWritesResetsAnAnswer(t *testing.T) {
	t.Parallel()

	for name, r := range map[string]restartCase{
		"async stop":  {durability: node.DurabilityAsync},
		"async crash": {durability: node.DurabilityAsync, crash: true, want: "reset 1 2"},
		"sync crash":  {durability: node.DurabilitySync, crash: true},
		"rewind":      {durability: node.DurabilitySync, rewind: true, want: "reset 1 2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, r.run)
		})
	}
}

func (r restartCase) run(t *testing.T) {
	t.Helper()

	c, disk := testcluster.Volatile(seguetest.New(t)), memstore.New(memstore.Config{Shared: true})
	v := oldChat(plenty, node.Durable(r.durability))
	v.Name, v.DataDir = "only", t.TempDir()
	v.Store = disk.Open()

	n := c.Start(v.Config)
	v.post(t, n, 1)
	v.post(t, n, 1)
	c.Advance(3 * time.Second)

	rewind := disk.Backup()

	must(t, n.Attach(t.Context(), "room/a", "ada")) // changes the answer without an event

	_, before, err := node.QueryWithCursor(t.Context(), n.Node, v.summary, v.lines, "a", struct{}{})
	must(t, err)

	if r.crash {
		disk.Crash()
		c.Kill(n)
	} else {
		must(t, c.Stop(n))
	}

	if r.rewind {
		rewind()
	}

	v.Store = disk.Open()
	n = c.Start(v.Config)
	_, after, err := node.QueryWithCursor(t.Context(), n.Node, v.summary, v.lines, "a", struct{}{})
	must(t, err)
	expectTranscripts(t, c, r.want, record(v.lines.Follow(t.Context(), n.Node, "a", before)))

	// A clean restart keeps the new generation.
	must(t, c.Stop(n))

	v.Store = disk.Open()
	n = c.Start(v.Config)
	expectTranscripts(t, c, "", record(v.lines.Follow(t.Context(), n.Node, "a", after)))
}

func TestAFailoverToTheMirrorKeepsAnAnswer(t *testing.T) {
	t.Parallel()

	for victim := range 3 { // one of them is the owner
		synctest.Test(t, func(t *testing.T) {
			c, disk := testcluster.Volatile(seguetest.New(t)), memstore.New(memstore.Config{Shared: true})
			v := oldChat(plenty, node.Durable(node.DurabilityAsync), node.Mirrors(1))
			nodes, stores := startThree(t, c, v.Config, disk)

			n := nodes[(victim+1)%len(nodes)]
			v.post(t, n, 1)
			c.Advance(15 * time.Second)

			_, cursor, err := node.QueryWithCursor(t.Context(), n.Node, v.summary, v.lines, "a", struct{}{})
			must(t, err)
			must(t, stores[victim].Close())
			c.Kill(nodes[victim])
			c.Advance(20 * time.Second)
			v.post(t, n, 1)
			expectTranscripts(t, c, "2", record(v.lines.Follow(t.Context(), n.Node, "a", cursor)))
		})
	}
}

// The lost write appends no event, so the follower's position is still part of the stream.
func TestLostAsyncWritesResetAConnectedFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, disk := testcluster.Volatile(seguetest.New(t)), memstore.New(memstore.Config{Shared: true})
		skip := node.On("skip", func(_ *node.Turn, r *room[oldLine], by int64) (struct{}, error) {
			r.Said += by

			return struct{}{}, nil
		})
		v := oldChat(plenty, node.Durable(node.DurabilityAsync), skip)
		v.Shards = 1

		nodes, stores := startThree(t, c, v.Config, disk)
		v.post(t, nodes[0], 1)
		c.Advance(15 * time.Second)

		owners, err := c.Admin().Owners(t.Context(), admin.OwnerFilter{})
		must(t, err)

		owner := slices.IndexFunc(nodes, func(n *seguetest.Node) bool { return n.Name().String() == owners[0].Owner })
		n := nodes[(owner+1)%len(nodes)]
		followFrom := func(said int64) *transcript {
			t.Helper()

			answer, cursor, err := node.QueryWithCursor(t.Context(), n.Node, v.summary, v.lines, "a", struct{}{})
			if err != nil || answer.Said != said {
				t.Fatalf("answer = %+v, %v; want Said = %d", answer, err, said)
			}

			return record(v.lines.Follow(t.Context(), n.Node, "a", cursor))
		}

		disk.Inject(memstore.Faults{Write: errors.New("disk is full")})

		_, err = node.Ask[struct{}](t.Context(), n.Node, "room/a", "skip", int64(10))
		must(t, err)

		stale, plain := followFrom(11), record(v.lines.Follow(t.Context(), n.Node, "a", ""))
		expectTranscripts(t, c, "", stale)
		must(t, stores[owner].Close())
		c.Kill(nodes[owner])
		disk.Inject(memstore.Faults{})
		c.Advance(time.Minute)
		expectTranscripts(t, c, "reset 1", stale)

		fresh := followFrom(1)

		v.post(t, n, 1)
		expectTranscripts(t, c, "reset 1 2", stale)
		expectTranscripts(t, c, "1 2", plain)
		expectTranscripts(t, c, "2", fresh)
	})
}

// startThree starts three nodes, each with its own connection to the disk.
func startThree(t *testing.T, c *seguetest.Cluster, cfg node.Config, disk *memstore.Disk) ([]*seguetest.Node, []*memstore.Store) {
	t.Helper()

	cfg.Expect = 3

	nodes, stores := make([]*seguetest.Node, cfg.Expect), make([]*memstore.Store, cfg.Expect)
	for i := range nodes {
		stores[i] = disk.Open()
		cfg.Store, cfg.DataDir = stores[i], t.TempDir()
		nodes[i] = c.Launch(cfg)
	}

	c.WaitReady(nodes...)

	return nodes, stores
}
