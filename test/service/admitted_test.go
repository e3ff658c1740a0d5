//go:build scenarios

package service_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestSingleProbeOutlastsAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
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
		c := seguetest.New(t)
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
