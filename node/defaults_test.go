package node_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

const defaultKeys = 24

// plain returns the configuration of a node that sets no protection.
func plain(name, release string) node.Config {
	return node.Config{Name: name, Machine: name, Release: release, Kinds: []node.Kind{counterKind()}}
}

// startPlain starts a cluster that its first node forms, and adds 1 to each counter.
func startPlain(t *testing.T, names ...string) *nodes {
	t.Helper()

	c := newFaultyNodes(t)
	c.Protect()

	for _, name := range names {
		c.Start(plain(name, "1.0.0"))
	}

	c.Advance(10 * time.Second)
	c.wantAdded(1)

	return c
}

// wantAdded adds 1 to each counter.
func (c *nodes) wantAdded(want int64) {
	c.tb.Helper()

	for i := range defaultKeys {
		wantAdd(c.tb, c.Node(0), fmt.Sprint("counter/", i), 1, want)
	}
}

func TestDefaultsSurviveACrashOfAllNodes(t *testing.T) {
	t.Parallel()

	for _, names := range [][]string{{"a"}, {"a", "b"}, {"a", "b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			c := startPlain(t, names...)
			c.Kill(c.Nodes()...)

			for _, name := range names {
				c.Launch(plain(name, "1.0.0"))
			}

			c.WaitReady(c.Nodes()...)
			c.wantAdded(2)
			c.awaitPlainHealth()
		})
	}
}

// awaitPlainHealth waits until neither the status nor the metrics of the first node report a fault.
func (c *nodes) awaitPlainHealth() {
	c.tb.Helper()

	c.Eventually(func() error {
		if s, err := c.Node(0).Admin().Status(c.ctx); err != nil || s.Health != admin.Healthy {
			return fmt.Errorf("the cluster is %s: %q: %w", s.Health, s.Reasons, err)
		}

		return nil
	})
	c.awaitPage(c.Node(0), "/metrics", http.StatusOK, "\nsegue_shards_unmirrored 0\n")
}

func TestDefaultsSurviveTheLossOfTheFounder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startPlain(t, "a", "b", "c")
		c.Kill(c.Node(0))
		c.wantAdded(2)
	})
}

// In simulated time, one write takes one sync although two nodes store it, and concurrent ones take two.
func TestDefaultWritesShareTheirSyncs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const syncTime = 100 * time.Millisecond

		c := newFaultyNodes(t)
		c.Protect()

		for _, name := range []string{"a", "b"} {
			cfg := plain(name, "1.0.0")
			cfg.Store = memstore.New(memstore.Config{SyncTime: syncTime}).Open()
			c.Start(cfg)
		}

		c.wantAdded(1)
		c.awaitPlainHealth()
		c.Advance(10 * time.Second)

		began := time.Now()

		wantAdd(t, c.Node(0), "counter/0", 1, 2)

		one := time.Since(began)

		var writers sync.WaitGroup

		for i := 1; i < defaultKeys; i++ {
			writers.Go(func() { wantAdd(t, c.Node(0), fmt.Sprint("counter/", i), 1, 2) })
		}

		writers.Wait()

		if many := time.Since(began) - one; one < syncTime || one >= 2*syncTime || many >= 3*syncTime {
			t.Errorf("one write took %v and concurrent ones %v, with syncs of %v", one, many, syncTime)
		}
	})
}

func TestOneVoterStaysIfAskedFor(t *testing.T) {
	t.Parallel()

	for name, change := range map[string]func(*node.Config){
		"voters":   func(cfg *node.Config) { cfg.Voters = 1 },
		"volatile": func(cfg *node.Config) { cfg.Volatile = true },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newFaultyNodes(t)
			c.Protect()

			for _, machine := range []string{"a", "b", "c"} {
				cfg := plain(machine, "1.0.0")
				change(&cfg)
				c.Start(cfg)
			}

			c.Advance(10 * time.Second)

			if r, err := c.Node(0).Admin().Raft(c.ctx); err != nil || r.Voters != 1 {
				t.Errorf("%s: the cluster has %d voters, want 1; error %v", name, r.Voters, err)
			}
		})
	}
}

func (c *nodes) awaitLatest(what string, ok func(admin.Rollout) bool) {
	c.tb.Helper()

	c.AwaitWithin(10*time.Minute, what, func() bool {
		list, err := c.Node(0).Admin().Rollouts(c.ctx)

		return err == nil && len(list) > 0 && ok(list[0])
	})
}

func TestOperatorTakesOverAnAutomaticRollout(t *testing.T) {
	t.Parallel()

	for _, at := range []admin.Phase{admin.Gating, admin.Baking, admin.Completed} {
		synctest.Test(t, func(t *testing.T) {
			c := startPlain(t, "old")
			next := c.Launch(plain("new", "1.1.0"))
			c.awaitLatest("the automatic rollout is "+string(at), func(ro admin.Rollout) bool { return ro.Automatic && ro.Phase == at })

			request := admin.StartRequest{To: "1.1.0", Stages: []int{50, 100}, StageMS: admin.StageHold, RequestID: "script"}

			ro, err := c.Node(0).Admin().StartRollout(c.ctx, request)
			if err != nil || ro.Automatic != (at != admin.Gating) {
				t.Fatalf("at %s, StartRollout() = %+v, %v", at, ro, err)
			}

			if !ro.Automatic {
				c.Advance(5 * time.Minute)
				c.awaitLatest("the operator's rollout is held", func(ro admin.Rollout) bool {
					return ro.RequestID == "script" && ro.Phase == admin.Paused && 2*ro.Share.At == ro.Share.Total
				})

				if _, err := next.Admin().ResumeRollout(c.ctx, ro.Revision, admin.ResumeRequest{RequestID: "resume"}); err != nil {
					t.Fatal(err)
				}
			}

			c.WaitReady(next)
			c.MustStop(c.Node(0))
			c.wantAdded(2)
			c.awaitPlainHealth()
		})
	}
}

// A home is the home directory of a user whose nodes get no --data-dir.
type home struct {
	t           *testing.T
	dir, cookie string
}

func (h home) config(flags ...string) node.Config {
	h.t.Helper()

	flags = append(flags, "--bind", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--shards", "2", "--cookie-file", h.cookie)

	cfg, err := node.LoadConfig(flags, []string{"HOME=" + h.dir}, io.Discard)
	if err != nil {
		h.t.Fatal(err)
	}

	cfg.App, cfg.Release = "shop", "1.0.0"
	cfg.Kinds, cfg.Logger = []node.Kind{counterKind()}, nil

	return cfg
}

// start runs a node until it is ready, and requires that it uses the directory with a number.
func (h home) start(number string, flags ...string) *testcluster.Node {
	h.t.Helper()

	n, err := testcluster.StartNode(h.t.Context(), h.config(flags...), testcluster.NodeOptions{Output: h.t.Output()})
	if err != nil {
		h.t.Fatal(err)
	}

	h.t.Cleanup(func() { n.Wait() })

	c := testcluster.NewLoopback(h.t)
	c.WaitReady(n)

	if dir := filepath.Join(h.dir, ".local/state/segue/shop", number); lacks(n.Log.String(), []string{"default data directory", dir}) {
		h.t.Errorf("the node has not logged %s", dir)
	}

	return n
}

func (h home) stop(n *testcluster.Node) {
	h.t.Helper()
	n.Terminate()

	if err := n.Wait(); err != nil {
		h.t.Fatal(err)
	}
}

func TestDefaultDataDirectoryFollowsTheState(t *testing.T) {
	t.Parallel()

	h := home{t, t.TempDir(), testcluster.NewCookieFile(t)}
	first := h.start("1", "--name", "first")
	wantAdd(t, first, "counter/a", 1, 1)

	_, err := node.New(h.config())
	says(t, err, "still running", "--join")

	second := h.start("2", "--name", "second", "--join", first.Addr())
	h.stop(first)
	wantAdd(t, second, "counter/a", 1, 2)
	h.stop(second)

	_, err = node.New(home{t, h.dir, testcluster.NewCookieFile(t)}.config())
	says(t, err, "another cookie", "--data-dir")

	again := h.start("2", "--name", "first")
	wantAdd(t, again, "counter/a", 1, 3)
	h.stop(again)
}

func TestNodeWithoutAWritableDirectoryIsRefused(t *testing.T) {
	t.Parallel()

	h := home{t, filepath.Join(t.TempDir(), "file"), testcluster.NewCookieFile(t)}
	if err := os.WriteFile(h.dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	_, err := node.New(h.config())
	says(t, err, h.dir, "--data-dir", "--volatile")

	n, err := node.New(h.config("--volatile"))
	if err != nil {
		t.Fatal(err)
	}

	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// startAtHome runs three simulated nodes on their default directories, and returns them by their full names.
func (c *nodes) startAtHome(t *testing.T, flags ...string) map[string]*testcluster.Node {
	t.Helper()

	running := map[string]*testcluster.Node{}
	flags = append(flags, "--expect", "3", "--join", c.Addr("a")+","+c.Addr("b")+","+c.Addr("c"))

	for _, name := range []string{"a", "b", "c"} {
		cfg, ip := home{t, t.TempDir(), c.CookieFile()}.config(flags...), c.Host(name).IP()
		cfg.Name, cfg.Machine = name, name
		cfg.Bind, cfg.Data = c.Addr(name), ip+":7947"
		cfg.Admin, cfg.Ops = ip+":7950", ip+":7951"
		cfg.AdminToken, cfg.Clock = "token", func() int64 { return time.Now().UnixNano() }

		n, err := testcluster.StartNode(t.Context(), cfg, testcluster.NodeOptions{Host: c.Host(name), Output: t.Output()})
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { n.Wait() })

		running[n.Name().String()] = n
	}

	c.WaitReady(slices.Collect(maps.Values(running))...)

	return running
}

// An owner drops its mirror, acknowledges more writes, and crashes. Only an ephemeral directory is given up for the older copy.
func TestOlderCopyDoesNotReplaceADefaultDirectory(t *testing.T) {
	t.Parallel()

	for _, ephemeral := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newFaultyNodes(t)
			running := c.startAtHome(t, fmt.Sprint("--ephemeral-data-dir=", ephemeral))
			c.Advance(10 * time.Second)

			shards, err := running["shop_1.0.0@a"].Admin().Owners(c.ctx, admin.OwnerFilter{})
			if err != nil {
				t.Fatal(err)
			}

			shard := shards[segue.ShardOf(segue.Address{Kind: "counter", Key: "a"}, uint32(len(shards)))]
			owner, mirror := running[shard.Owner], running[shard.Mirror]

			wantAdd(t, owner, "counter/a", 1, 1)
			c.Partition(mirror)
			wantAdd(t, owner, "counter/a", 1, 2)
			wantAdd(t, owner, "counter/a", 1, 3)
			owner.Crash()
			owner.Terminate()
			c.Heal()
			c.Advance(2 * time.Minute)

			if got, err := node.Ask[sum](c.ctx, mirror.Node, "counter/a", "get", nil); (err == nil) != ephemeral {
				t.Errorf("with ephemeral %t, the counter is %d, %v", ephemeral, got.N, err)
			}
		})
	}
}

// Each of two volatile nodes has 100 MiB of state, so each protected one needs 200.
func TestUpgradeWithoutRoomForProtectionMovesNothing(t *testing.T) {
	t.Parallel()

	const mib = 1 << 20

	for lacking, room := range map[string]struct{ memory, disk int64 }{"memory": {250, 9000}, "disk": {1000, 150}, "": {1000, 9000}} {
		synctest.Test(t, func(t *testing.T) {
			c := newFaultyNodes(t)
			c.Protect()

			for _, name := range []string{"a", "b"} {
				cfg := plain(name, "1.0.0")
				cfg.Volatile, cfg.Memory = true, func() (used, limit uint64) { return 110 * mib, 1000 * mib }
				c.Start(cfg)
			}

			c.wantAdded(1)

			for _, name := range []string{"c", "d"} {
				cfg := plain(name, "1.1.0")
				cfg.Memory = func() (used, limit uint64) { return 10 * mib, uint64(room.memory * mib) }
				c.Host(name).Space = func(string) (free, total int64) { return room.disk * mib, 2 * room.disk * mib }
				c.Launch(cfg)
			}

			if lacking == "" {
				c.awaitLatest("the rollout has completed", func(ro admin.Rollout) bool { return ro.Phase == admin.Completed })

				return
			}

			c.awaitPage(c.Node(3), "/readyz", http.StatusServiceUnavailable, "200 MiB of "+lacking, "--volatile")
			c.Advance(5 * time.Minute)

			if list, err := c.Node(0).Admin().Rollouts(c.ctx); err != nil || len(list) > 0 {
				t.Errorf("without %s, the rollouts are %+v, %v", lacking, list, err)
			}

			c.wantAdded(2)
		})
	}
}
