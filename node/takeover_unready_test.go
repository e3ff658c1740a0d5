package node_test

import (
	"path/filepath"
	"testing"
	"time"

	freeports "github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// After a reboot, an instance whose cluster has moved on starts first and waits for a leader.
// The instance with the cluster's state must still get the listeners.
func TestTakeoverFromANodeThatIsNeverReady(t *testing.T) {
	t.Parallel()

	c := newLoopbackNodes(t)

	addrs, err := freeports.Free(3)
	if err != nil {
		t.Fatal(err)
	}

	cfg := node.Config{
		Join: []string{}, Takeover: filepath.Join(t.TempDir(), "sock"), Bind: addrs[0], Ops: addrs[1],
		Kinds: []node.Kind{counterKind()},
	}

	current := cfg
	current.Release = "1.0.1"
	current.DataDir = t.TempDir()
	current.Checkpoint = true

	before := c.Start(current)
	c.MustStop(before)

	cfg.Join = addrs[2:]
	stale := c.Launch(cfg)
	after := c.Launch(current)
	c.Await("the listeners are taken over", func() bool { return after.Log.Has("took over") })
	c.WaitReady(after)

	c.Await("the stale node has joined", func() bool { return stale.Log.Has("msg=joined") })
	c.MustStop(stale)
}

// A node that became ready too late for the listeners may own shards already.
func TestRefusedTakeoverDrains(t *testing.T) {
	t.Parallel()

	c := newLoopbackNodes(t)

	cfg := node.Config{Join: []string{}, Kinds: []node.Kind{counterKind()}}
	old := c.Start(cfg)

	cfg.Takeover = filepath.Join(t.TempDir(), "sock")

	impatient, err := takeover.New(c.ctx, takeover.Config{Path: cfg.Takeover, ReadyTimeout: time.Nanosecond, Note: old.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer impatient.Close()

	go impatient.Run(c.ctx)

	late := c.Launch(cfg)
	says(t, c.WaitExit(late), "takeover")

	if !late.Log.Has("msg=draining") {
		t.Error("the node ended without a drain")
	}
}

// The store of an instance that has handed over its shards does not count as state. That instance must not start before the
// instance that has the shards, however often its supervisor restarts it.
func TestInstanceWithAnEmptiedStoreNamesItsSibling(t *testing.T) {
	t.Parallel()

	c, parent := newLoopbackNodes(t), t.TempDir()

	first := node.Config{
		Name: "first", Join: []string{}, Takeover: filepath.Join(t.TempDir(), "sock"), DataDir: filepath.Join(parent, "first"),
		Durability: node.DurabilityAsync, Shards: 4, Kinds: []node.Kind{counterKind()},
	}
	second := first
	second.Name, second.DataDir = "second", filepath.Join(parent, "second")

	old, next := c.Start(first), c.Launch(second)
	c.Await("the listeners are taken over", func() bool { return next.Log.Has("took over") })
	c.MustStop(old)
	c.MustStop(next)

	for range 2 {
		_, err := c.TryLaunch(first)
		says(t, err, second.DataDir+" holds the state")
	}

	c.Start(second)
}
