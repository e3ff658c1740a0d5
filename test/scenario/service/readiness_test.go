//go:build scenarios

package service_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestSingleProbeOutlastsAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		cfg := release("1.0.0")
		cfg.Expect, cfg.Join = 3, []string{c.Addr("node1")}

		first := c.Launch(cfg)
		c.Advance(5 * time.Second)

		if reason := probe(t, first, "/healthz"); reason != "" {
			t.Errorf("a node that waits to form a cluster is unhealthy: %s", reason)
		}

		c.Launch(cfg)
		last := c.Launch(cfg)
		c.WaitReady(first, last)

		if reason := probe(t, last, "/healthz"); reason != "" {
			t.Errorf("a ready node is unhealthy: %s", reason)
		}

		c.Partition(last)
		c.Advance(10 * time.Second)

		if ready, healthy := probe(t, last, "/readyz"), probe(t, last, "/healthz"); ready == "" || healthy != "" {
			t.Errorf("in a partition, readiness fails with %q and health with %q; want only the first", ready, healthy)
		}

		c.Heal()
	})
}

func TestNodeThatWasNeverAdmittedExitsWithAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Launch(node.Config{Join: []string{c.Addr("absent")}})
		c.Advance(5 * time.Second)

		if reason := probe(t, n, "/healthz"); !strings.Contains(reason, "joined") {
			t.Errorf("health fails with %q, want the check joined", reason)
		}

		if err := c.Stop(n); err == nil || !strings.Contains(err.Error(), "before it was admitted") {
			t.Errorf("Run = %v, want an error", err)
		}
	})
}

// A joining node has Raft state before it is a member. If it passed the probe like a restarted node that seeks its
// quorum, an orchestrator would stop the nodes that hold the state.
func TestSingleProbeFailsWhileJoiningWithoutALeader(t *testing.T) {
	for delay := 120 * time.Millisecond; delay < 200*time.Millisecond; delay += 5 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c := testcluster.New(t, testcluster.Config{Latency: 5 * time.Millisecond})
			cfg := release("1.0.0")
			cfg.Voters = 3

			leader := c.Start(cfg)
			c.Start(cfg)
			c.Start(cfg)
			c.Advance(5 * time.Second)

			cfg.Expect, cfg.Join = 3, []string{c.Addr("node1"), c.Addr("node2"), c.Addr("node3")}
			joining := c.Launch(cfg)

			c.Advance(delay)
			c.Kill(leader, c.Node(1))

			for range 100 {
				if status, _ := joining.Probe(t.Context(), "/healthz"); status == http.StatusOK {
					if status, why := joining.Probe(t.Context(), "/startupz"); status != http.StatusOK {
						t.Errorf("with an outage after %v, a node is healthy before it has joined: %s", delay, why)
					}

					return
				}

				c.Advance(200 * time.Millisecond)
			}
		})
	}
}

// A proxy closes connections while it has no backend, which may be only for the moment. If a new node passed the probe then, an
// orchestrator would stop the nodes that have the state.
func TestSingleProbeFailsBehindAnIdleProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})

		proxy, err := c.Host("proxy").Listen(c.Addr("proxy"))
		if err != nil {
			t.Fatal(err)
		}
		defer proxy.Close()

		go func() {
			for conn, err := proxy.Accept(); err == nil; conn, err = proxy.Accept() {
				conn.Close()
			}
		}()

		n := c.Launch(node.Config{Expect: 3, Join: []string{c.Addr("proxy")}})

		for range 100 {
			c.Advance(300 * time.Millisecond)

			if status, _ := n.Probe(t.Context(), "/healthz"); status == http.StatusOK {
				t.Fatal("a node that has only reached a proxy is healthy")
			}
		}

		if err := c.Stop(n); err == nil {
			t.Error("a node that was never admitted has exited cleanly")
		}
	})
}

// If these nodes passed the probe, an orchestrator would stop the old ones, and the service would start empty.
func TestSingleProbeFailsBesideAClusterOfAnotherName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		cfg := release("1.0.0")
		c.Start(cfg)

		cfg.Cluster = "renamed"
		cfg.Expect, cfg.Join = 3, []string{c.Addr("node1")}
		renamed := c.Launch(cfg)

		cfg.IgnoreForeignSeeds = true
		separate := c.Launch(cfg)

		for range 100 {
			c.Advance(50 * time.Millisecond)

			if probe(t, renamed, "/healthz") == "" {
				t.Fatal("a node with another cluster name is healthy")
			}
		}

		if reason := probe(t, separate, "/healthz"); reason != "" {
			t.Errorf("a node that is to form a separate cluster is unhealthy: %s", reason)
		}
	})
}
