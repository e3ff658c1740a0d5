package node_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	freeports "github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/node"
)

// instanceOf returns a function that configures the instances of one machine, which all ask for the same ports.
func instanceOf(t *testing.T) func(name, release string) node.Config {
	t.Helper()

	addrs, err := freeports.Free(3)
	if err != nil {
		t.Fatal(err)
	}

	socket := filepath.Join(t.TempDir(), "sock")

	return func(name, release string) node.Config {
		return node.Config{
			Name: name, Release: release, Join: []string{}, Takeover: socket, Bind: addrs[0], Data: addrs[1], Ops: addrs[2],
			Shards: 4, Kinds: []node.Kind{counterKind()}, AutoRollout: true,
			Rollout: node.RolloutPolicy{Stages: []int{100}, StageTime: time.Millisecond, Bake: time.Millisecond},
		}
	}
}

// The old node serves one takeover at a time. A failed instance must hold up neither its fix nor the way back from that.
func TestFixBesideAFailedInstance(t *testing.T) {
	t.Parallel()

	c, instance := newLoopbackNodes(t), instanceOf(t)

	first := c.Start(instance("first", "1.0.0"))
	mustCall[sum](t, first, "counter/a", add{By: 1})

	// The second instance binds free cluster ports, which leaves the configured ones to the failed instance.
	old := c.Launch(instance("old", "1.0.1"))
	c.Await("the second instance has the listeners", func() bool { return old.Log.Has("took over") })
	c.MustStop(first)

	broken := instance("broken", "1.0.2")
	broken.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 2))}
	failed := c.Launch(broken)

	fix := c.Launch(instance("fix", "1.0.3"))
	c.Await("the fix has the listeners", func() bool { return fix.Log.Has("took over") })
	c.Await("the failed instance has its turn again", func() bool { return strings.Count(failed.Log.String(), "taking over") > 1 })
	c.MustStop(fix)

	c.Await("the old instance answers again", func() bool {
		request, _ := http.NewRequestWithContext(c.ctx, http.MethodGet, "http://"+broken.Ops+"/healthz", http.NoBody)

		response, err := (&http.Client{Timeout: time.Second}).Do(request)

		return err == nil && response.Body.Close() == nil
	})
	wantSum(t, old, "counter/a", 1)

	if failed.Log.Has("took over") {
		t.Error("the failed instance has had the listeners")
	}
}

// An operator allows a failed release while its instance waits behind that of the fix.
func TestOvertakenInstanceLeavesTheListeners(t *testing.T) {
	t.Parallel()

	c, instance := newLoopbackNodes(t), instanceOf(t)
	old := c.Start(instance("old", "1.0.0"))

	slow := func(name, release string, stage time.Duration) node.Config {
		cfg := instance(name, release)
		cfg.Rollout.Stages, cfg.Rollout.StageTime = []int{25, 100}, stage

		return cfg
	}

	var aborted, next admin.Rollout

	aborted.Revision, next.Revision = 1, 2
	begun := func(admin.Rollout) bool { return true }

	failed := c.Launch(slow("failed", "1.0.1", time.Hour))
	c.awaitRollout(old.Admin(), aborted, begun)
	c.abort(old.Admin(), aborted)
	c.awaitRollout(old.Admin(), aborted, ended)

	fix := c.Launch(slow("fix", "1.0.2", 2*time.Second))
	c.awaitRollout(old.Admin(), next, begun)

	if _, err := old.Admin().AllowRelease(c.ctx, "1.0.1"); err != nil {
		t.Fatal(err)
	}

	c.Await("the failed instance has its turn again", func() bool { return strings.Count(failed.Log.String(), "taking over") > 1 })
	time.Sleep(time.Second) // no event marks a takeover that does not happen; the node checks 20 times in this second

	if fix.Log.Has("a newer process took over") {
		t.Error("the overtaken release has taken the listeners from its fix")
	}
}
