//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// hookLog records the hooks of one node: the counter at each activation, and each reason.
type hookLog struct {
	mu     sync.Mutex
	events []string
}

func (l *hookLog) add(event string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.events = append(l.events, event)
}

func (l *hookLog) option() node.KindOption {
	return node.OnActivate(func(ctx context.Context, _ string, s *counter) (func(node.Reason), error) {
		l.add(fmt.Sprint(s.N))

		return func(r node.Reason) {
			<-ctx.Done()
			time.Sleep(10 * time.Millisecond) // the next activation must wait
			l.add(string(r))
		}, nil
	})
}

// expect checks the events since the last check.
func (l *hookLog) expect(t *testing.T, want string) {
	t.Helper()
	time.Sleep(100 * time.Millisecond)

	l.mu.Lock()
	defer l.mu.Unlock()

	if got := strings.Join(l.events, " "); got != want {
		t.Fatalf("hooks: %q, want %q", got, want)
	}

	l.events = nil
}

func must(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Fatal(err)
	}
}

func TestHooksFollowRollouts(t *testing.T) {
	for _, bake := range []time.Duration{0, time.Hour} {
		t.Run(fmt.Sprint("bake ", bake), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var from, to hookLog

				c := testcluster.Volatile(seguetest.New(t))
				old, next := c.Start(release("1.0.0", from.option())), c.Start(release("1.1.0", to.option()))
				expect(t, old, "a", "add", 1)

				_, err := c.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "1.1.0"}, func(admin.Rehearsal) {})
				must(t, err)
				from.expect(t, "0")
				to.expect(t, "")

				for i, message := range []string{"get", "add"} { // the state returns unchanged, then changed
					ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.1.0", BakeMS: bake.Milliseconds()})
					must(t, err)
					c.WaitRollout(ro.Revision)
					from.expect(t, "moved")
					to.expect(t, "1")
					expect(t, old, "a", message, int64(1+i))

					c.Undo()
					from.expect(t, fmt.Sprint(1+i))
					to.expect(t, "moved")
				}

				c.Rollout("1.1.0")
				must(t, c.Stop(old))
				must(t, c.Stop(next))
				from.expect(t, "moved")
				to.expect(t, "2 stopped")
			})
		})
	}
}

func TestHooksFollowAbortedHandoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var from, to hookLog

		active, aborted := make(chan struct{}), make(chan struct{})
		cfg := release("1.0.0", from.option())
		cfg.Trace.Came = func(_ segue.ShardID, kind handoff.FrameKind) {
			if kind == handoff.FrameActive { // holds back the commit
				close(active)
				<-aborted
			}
		}

		c := testcluster.Volatile(seguetest.New(t))
		old, next := c.Start(cfg), c.Start(release("1.1.0", to.option()))
		expect(t, old, "a", "add", 1)

		ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.1.0"})
		must(t, err)
		<-active
		c.Advance(time.Millisecond)

		_, err = c.Admin().AbortRollout(t.Context(), ro.Revision, admin.AbortRequest{})
		c.Advance(500 * time.Millisecond)
		close(aborted)
		must(t, err)
		c.WaitRollout(ro.Revision)

		from.expect(t, "0 moved 1")
		to.expect(t, "1 moved")
		must(t, c.Stop(next))
	})
}

func TestHooksFollowFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		logs, nodes := map[string]*hookLog{}, map[string]*seguetest.Node{}

		for range 3 {
			l := new(hookLog)
			cfg := release("1.0.0", l.option(), node.Mirrors(1))
			cfg.Shards, cfg.Expect = 1, 3
			n := c.Launch(cfg)
			logs[n.Name().String()], nodes[n.Name().String()] = l, n
		}

		c.WaitReady(c.Nodes()...)
		expect(t, c.Nodes()[0], "a", "add", 1)
		c.Advance(5 * time.Second)

		owners, err := c.Admin().Owners(t.Context(), admin.OwnerFilter{})
		must(t, err)

		shard := owners[0]
		logs[shard.Owner].expect(t, "0")
		logs[shard.Mirror].expect(t, "")

		c.Kill(nodes[shard.Owner])
		c.Advance(20 * time.Second)
		logs[shard.Mirror].expect(t, "1")
		delete(logs, shard.Owner)

		for _, l := range logs {
			l.expect(t, "")
		}
	})
}

func TestHooksOnOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l hookLog

		cfg := release("1.0.0", l.option())
		cfg.Name = "only"
		cfg.DataDir = t.TempDir()
		cfg.Checkpoint = true
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(cfg)

		expect(t, n, "a", "end", 0)
		expect(t, n, "a", "add", 1)
		l.expect(t, "0 ended 0")

		if err := ask(t, n, "a", "panic"); !errors.Is(err, segue.ErrPanicRecovered) {
			t.Errorf("panic with a snapshot: %v", err)
		}

		l.expect(t, "reset 1")

		must(t, c.Stop(n))
		l.add("exit")
		c.Start(cfg)
		l.expect(t, "stopped exit 1")
	})
}

func TestFailedActivationIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up, activated atomic.Bool

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(release("1.0.0", action("arm", func(t *node.Turn, _ *counter) error { return t.After("t", 4*time.Second, tick{}) })))
		c.Start(release("1.1.0", node.OnActivate(func(ctx context.Context, _ string, _ *counter) (func(node.Reason), error) {
			go func() { <-ctx.Done() }() // a leak fails the test

			if !up.Load() {
				panic("feed is down")
			}

			activated.Store(true)

			return func(node.Reason) { panic("close") }, nil
		})))

		expect(t, old, "a", "arm", 0)
		c.Rollout("1.1.0")
		c.Advance(5 * time.Second)

		if err := ask(t, old, "a", "add"); !errors.Is(err, segue.ErrStartFailed) {
			t.Errorf("call while the hook fails: %v", err)
		}

		up.Store(true)

		c.Advance(31 * time.Second)
		if !activated.Load() {
			t.Error("not activated without a message")
		}

		expect(t, old, "a", "get", 1) // the timer waited
	})
}
