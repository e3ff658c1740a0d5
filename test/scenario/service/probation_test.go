//go:build scenarios

package service_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// fragile returns a release whose activation of a counter at 2 signals a crash, shortly after
// the hook has returned.
func fragile(crash chan<- struct{}, options ...node.KindOption) node.Config {
	return release("1.0.0", append(options, node.OnActivate(func(_ context.Context, _ string, c *counter) (func(node.Reason), error) {
		if c.N == 2 {
			time.AfterFunc(time.Second, func() {
				select {
				case crash <- struct{}{}:
				default:
				}
			})
		}

		return func(node.Reason) {}, nil
	}))...)
}

func TestActivationThatCrashesItsNodeIsGivenUp(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		crash := make(chan struct{}, 1)
		n := s.start(fragile(crash))
		eachKey(func(key string) { add(t, n, key, 1) })
		add(t, n, "bad", 1)
		add(t, n, "bad", 2)

		crashes := 0

		for crashed := true; crashed && crashes < 10; crashes++ {
			n = s.reboot(n)

			select {
			case <-crash:
			case <-time.After(40 * time.Second):
				crashed = false
			}
		}

		if crashes != 5 {
			t.Fatalf("the node crashed %d times, want 5", crashes)
		}

		eachKey(func(key string) { expect(t, n, key, "get", 1) })
		wantError(t, n, "bad", "get", segue.ErrStartFailed)

		if _, after, _ := strings.Cut(n.Logs(), "disabling an activation hook"); !strings.Contains(after, "process=c/bad") {
			t.Error("the log does not name the process")
		}

		s.awaitReason("the activation hook of c/bad fails or is disabled")

		// The next release tries again, with the state intact.
		var hooks hookLog

		fixed := s.start(release("1.0.1", hooks.option()))
		s.Rollout("1.0.1")
		s.Advance(10 * time.Second)
		add(t, fixed, "bad", 3)
		s.awaitStatus(func(st *admin.Status) bool { return st.Health == admin.Healthy })
		s.wantNoLosses()
	})
}

func TestActivationThatCrashesMirrorsIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		keeper := c.Start(node.Config{Voters: 1, Shards: 1})
		crashes := map[*seguetest.Node]chan struct{}{}

		start := func() *seguetest.Node {
			crash := make(chan struct{}, 1)
			cfg := fragile(crash, node.Mirrors(1))
			cfg.Shards = 1
			n := c.Start(cfg)
			crashes[n] = crash

			return n
		}

		first := start()
		add(t, first, "good", 1)
		add(t, first, "bad", 1)
		add(t, first, "bad", 2)

		for range 5 {
			start()
		}

		c.Advance(10 * time.Second)
		c.Kill(first)

		for range 300 {
			c.Advance(200 * time.Millisecond)

			for _, n := range c.Nodes() {
				if len(crashes[n]) > 0 {
					c.Kill(n)
				}
			}
		}

		left := c.Nodes()
		if len(left) != 4 || left[0] != keeper {
			t.Fatalf("%d nodes are left, want the keeper and 3 of 6 hosts", len(left))
		}

		expect(t, left[1], "good", "get", 1)
		wantError(t, left[1], "bad", "get", segue.ErrStartFailed)
	})
}

func TestRepeatedOutagesKeepActivations(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hooks hookLog

		n := s.start(release("1.0.0", hooks.option()))
		add(t, n, "k", 1)

		for range 7 {
			n = s.reboot(n)
			s.Advance(5 * time.Second)
		}

		add(t, n, "k", 2)
	})
}

func TestOnlyCrashesCountAgainstActivations(t *testing.T) {
	for name, end := range map[string]func(*site, *seguetest.Node){
		"power loss": func(s *site, n *seguetest.Node) {
			s.crash()

			// A simulated kill keeps all files. A power loss drops the one that is not synced.
			if err := os.RemoveAll(filepath.Join(s.Dir(s.configs[n].DataDir), "activation-attempt")); err != nil {
				s.t.Fatal(err)
			}
		},
		"clean stop": func(s *site, n *seguetest.Node) {
			if err := s.Stop(n); err != nil {
				s.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				var hooks hookLog

				n := s.start(release("1.0.0", hooks.option()))
				add(t, n, "k", 1)

				for range 7 {
					end(s, n)
					n = s.boot(s.configs[n])
					expect(t, n, "k", "get", 1) // so the next end interrupts the probation
				}

				if strings.Contains(n.Logs(), "may have crashed nodes") {
					t.Error("the hook is suspected of several crashes")
				}
			})
		})
	}
}

func TestSecondCrashDelaysActivationsBriefly(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hooks hookLog

		n := s.start(release("1.0.0", hooks.option()))
		eachKey(func(key string) { add(t, n, key, 1) })

		n = s.reboot(n)
		eachKey(func(key string) { expect(t, n, key, "get", 1) })

		n = s.reboot(n)
		began := time.Now()

		eachKey(func(key string) { expect(t, n, key, "get", 1) })

		if waited := time.Since(began); waited > 5*time.Second {
			t.Errorf("the last process was served after %v of simulated time, want two batches", waited)
		}
	})
}

func TestWaitingActivationsDegradeTheStatus(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var hooks hookLog

		n := s.start(release("1.0.0", hooks.option()))
		eachKey(func(key string) { add(t, n, key, 1) })

		// The second crash leaves two batches. The third interrupts the first of them.
		for _, uptime := range []time.Duration{time.Second, 3 * time.Second, 7 * time.Second} {
			n = s.reboot(n)
			s.Advance(uptime)
		}

		status, err := n.Admin().Status(t.Context())
		if err != nil || status.Health != admin.Degraded || !strings.Contains(status.Reasons[0], "activation hooks") {
			t.Errorf("during the retries: %s %q, %v", status.Health, status.Reasons, err)
		}

		s.Advance(10 * time.Second)

		if status, err := n.Admin().Status(t.Context()); err != nil || status.Health != admin.Healthy {
			t.Errorf("after the retries: %s %q, %v", status.Health, status.Reasons, err)
		}
	})
}
