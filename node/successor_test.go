package node_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

// The tests of this file run under onLAN, so their sleeps and durations are in simulated time.

const (
	successorWait = 2 * time.Minute
	podCounters   = 30
)

// pods returns the configuration that the Helm chart gives to nodes whose seeds have the given numbers.
func (l *lan) pods(seeds ...int) node.Config {
	cfg, err := node.LoadConfig(nil, []string{
		"SEGUE_HELM_RELEASE=retail/shop", "SEGUE_CLUSTER=test", "SEGUE_FORM_AGAIN=3", "SEGUE_SUCCESSOR_WAIT=" + successorWait.String(),
		"SEGUE_JOIN=" + strings.Join(l.seeds(seeds...), ","), "SEGUE_COOKIE_FILE=" + l.CookieFile(), "SEGUE_SHARDS=6", "SEGUE_MIRRORS=1",
	}, io.Discard)
	if err != nil {
		l.tb.Fatal(err)
	}

	cfg.Bind, cfg.Logger = "", nil
	cfg.Kinds = []node.Kind{counterKind()}

	return cfg
}

// startPods starts nodes, each with a new data directory.
func (l *lan) startPods(cfg node.Config, ids ...int) {
	for _, i := range ids {
		cfg.Name, cfg.DataDir = fmt.Sprint("host", i), l.tb.TempDir()
		l.byID[i] = l.Launch(cfg)
	}
}

// fill forms a cluster of the nodes 1 to 3, and adds 1 to each counter.
func (l *lan) fill(t *testing.T, cfg node.Config) (cluster string, all []*testcluster.Node) {
	t.Helper()
	l.startPods(cfg, 1, 2, 3)
	time.Sleep(time.Minute) // simulated time

	cluster = l.awaitOneCluster()

	for i := range podCounters {
		wantAdd(t, l.byID[1], counterOf(i), 1, 1)
	}

	return cluster, l.Nodes()
}

func TestLastHostsWaitForSuccessors(t *testing.T) {
	t.Parallel()

	for name, apart := range map[string]time.Duration{"together": 0, "in turn": 600 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			onLAN(t, func(t *testing.T, l *lan) {
				t.Helper()

				cfg := l.pods(1, 2, 3)
				cfg.Durability = node.DurabilityAsync
				cluster, old := l.fill(t, cfg)

				for _, n := range old {
					n.Terminate()
					time.Sleep(apart)
				}

				time.Sleep(successorWait - 10*time.Second)

				last := old[2]
				l.awaitPage(last, "/readyz", http.StatusOK)

				if !last.Log.Has("level=WARN", "serving until a successor joins") || last.Log.Has("behind schedule") {
					t.Errorf("the log does not say why the node waits:\n%s", last.Log.String())
				}

				for i := range podCounters {
					wantAdd(t, last, counterOf(i), 1, 2)
				}

				cfg.Join = l.seeds(1, 2, 3) // as from a cached DNS answer, which lacks the successors
				l.startPods(cfg, 4, 5, 6)

				for _, n := range old {
					if err := l.WaitExit(n); err != nil {
						t.Error(err)
					}
				}

				if s := l.await(4, admin.Healthy); s.ID != cluster || l.byID[4].Log.Has("started empty") {
					t.Errorf("cluster = %s, want the former one, %s", s.ID, cluster)
				}

				for i := range podCounters {
					wantAdd(t, l.byID[4], counterOf(i), 1, 3)
				}
			})
		})
	}
}

// The original nodes are still the voters when their successor is stopped, so they must wait for a new successor as long as it does.
func TestStoppedSuccessorRenewsTheWait(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		_, old := l.fill(t, l.pods(1, 2, 3))
		cfg := l.pods(1, 2, 3, 4)

		for _, n := range old {
			n.Terminate()
		}

		time.Sleep(successorWait - 20*time.Second)
		l.startPods(cfg, 4)
		l.Await("the successor has joined", func() bool { return l.byID[4].Log.Has("msg=joined") })
		time.Sleep(200 * time.Millisecond)
		l.byID[4].Terminate()
		time.Sleep(time.Minute)
		l.startPods(cfg, 5)
		l.WaitReady(l.byID[5])

		for i := range podCounters {
			wantAdd(t, l.byID[5], counterOf(i), 1, 2)
		}

		l.Kill(l.Nodes()...)
	})
}

func TestWaitForASuccessorEnds(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		change func(*node.Config)
		want   time.Duration
	}{
		"after its time":             {func(*node.Config) {}, successorWait},
		"before the drain times out": {func(c *node.Config) { c.DrainTimeout = time.Minute }, 50 * time.Second},
		"without the setting":        {func(c *node.Config) { c.SuccessorWait = 0 }, 0},
		"with a shared store": {func(c *node.Config) {
			c.Durability, c.Store = node.DurabilitySync, memstore.New(memstore.Config{Shared: true}).Open()
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			onLAN(t, func(t *testing.T, l *lan) {
				t.Helper()

				cfg := l.pods(1, 2, 3)
				tt.change(&cfg)
				_, all := l.fill(t, cfg)

				began := time.Now()
				err := l.Stop(all...)

				if took := time.Since(began); err != nil || took < tt.want || took > tt.want+5*time.Second { // simulated time
					t.Errorf("the stop took %v and returned %v, want %v and no error", took, err, tt.want)
				}

				if warned := all[0].Log.Has("level=WARN", "no successor has joined"); warned != (tt.want > 0) {
					t.Errorf("warned of the loss = %v after a wait of %v", warned, tt.want)
				}
			})
		})
	}
}

func TestClusterFormsAgainOnlyWithoutOtherNodes(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		former, old := l.fill(t, l.pods(1, 2, 3))
		l.Kill(old...)

		cfg := l.pods(3, 4, 5, 6)
		cfg.Expect = 3 // as in the first revision of a Helm release
		l.startPods(cfg, 4, 5, 6)
		time.Sleep(10 * time.Minute)
		l.awaitPage(l.byID[4], "/readyz", http.StatusServiceUnavailable,
			"no node is listening at seed 10.0.0.3:7946", "helm -n retail rollback shop",
			"kubectl -n retail delete replicasets -l app.kubernetes.io/name=test")

		for i := 4; i <= 6; i++ {
			l.Network().Cut(l.Host("host3"), l.Host(fmt.Sprint("host", i)))
		}

		time.Sleep(10 * time.Minute)

		advice := "kubectl -n retail delete pod --force --field-selector status.podIP=10.0.0.3 -l app.kubernetes.io/name=test"
		l.awaitPage(l.byID[5], "/readyz", http.StatusServiceUnavailable, advice)

		if !l.byID[5].Log.Has("level=WARN", advice) {
			t.Errorf("the log lacks the advice:\n%s", l.byID[5].Log.String())
		}

		l.stop(4, 5, 6)
		l.startPods(l.pods(7, 8, 9), 7, 8, 9)
		time.Sleep(30 * time.Second)
		l.await(7, admin.Forming, "cached")
		time.Sleep(10 * time.Second)

		for i := 7; i <= 9; i++ {
			if s := l.await(i, admin.Healthy); s.ID == former || !l.byID[i].Log.Has("level=WARN", "started empty") {
				t.Errorf("node %d is in cluster %s, want a new one that it reports as empty:\n%s", i, s.ID, l.byID[i].Log.String())
			}
		}

		wantAdd(t, l.byID[7], counterOf(0), 1, 1)
		l.Kill(l.Nodes()...)
	})
}

// With a shared store, stopped nodes hold no state, so they do not prevent new nodes from forming the cluster again.
func TestSharedStoreFormsAgainBesideStoppedNodes(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		database := memstore.New(memstore.Config{Shared: true})
		cfg := l.pods(1, 2, 3)
		cfg.Durability, cfg.Store = node.DurabilitySync, database.Open()
		_, old := l.fill(t, cfg)
		l.Kill(old...)

		cfg.Join, cfg.Store = l.seeds(3, 4, 5, 6), database.Open()
		l.startPods(cfg, 4, 5, 6)
		l.await(4, admin.Healthy)
		wantAdd(t, l.byID[4], counterOf(0), 1, 2)

		if l.byID[4].Log.Has("started empty") {
			t.Error("the node reports an empty start")
		}
	})
}

func TestAdviceInTheTermsOfTheChart(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		_, all := l.fill(t, l.pods(1, 2, 3))
		l.Kill(all[1:]...)
		l.startPods(l.pods(1, 4), 4)

		for _, i := range []int{1, 4} {
			l.awaitPage(l.byID[i], "/readyz", http.StatusServiceUnavailable, "kubectl -n retail exec POD -- /segue raft recover")
		}

		l.Kill(l.Nodes()...)

		l.startPods(l.pods(7), 7)
		l.awaitPage(l.byID[7], "/readyz", http.StatusServiceUnavailable, "kubectl -n retail scale deployments", "--replicas=3")

		cfg := l.pods(5, 6)
		cfg.FormAgain = 0
		l.startPods(cfg, 5, 6)
		l.awaitPage(l.byID[5], "/readyz", http.StatusServiceUnavailable, "helm -n retail upgrade shop CHART --reuse-values --set expect=3")
	})
}

func TestFormAgainIsValidated(t *testing.T) {
	t.Parallel()

	for args, want := range map[string]string{
		"--form-again 3":                         "form-again needs join",
		"--form-again 1 --join nodes":            "must be 3 or 5",
		"--form-again 3 --join nodes --expect 5": "differs from expect 5",
		"--successor-wait -1s":                   "successor-wait",
	} {
		if _, err := node.LoadConfig(strings.Fields(args), nil, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: err = %v, want %q", args, err, want)
		}
	}
}
