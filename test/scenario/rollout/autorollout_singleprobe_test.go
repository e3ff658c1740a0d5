//go:build scenarios || postgres

package rollout_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

// probeOf returns a function that reports whether a node passes /healthz.
func (s *manualSite) probeOf(n *testcluster.Node) func() bool {
	return func() bool {
		status, _ := n.Probe(s.t.Context(), "/healthz")

		return status == http.StatusOK
	}
}

func TestSingleProbeStopsPassingForARejectedNode(t *testing.T) {
	onSite(t, onDisk, func(s *manualSite) {
		s.Kill(s.reject(s.lossy()), s.old)

		bad := s.launch("bad", s.lossy())
		healthy := s.probeOf(bad)

		s.Await("the node passes while it seeks its quorum", healthy)
		s.WaitReady(s.launch("old", good("1.0.0")))
		s.Await("the node fails", func() bool { return !healthy() })

		if err := s.Stop(bad); err == nil {
			s.t.Error("a node that was never ready has exited cleanly")
		}
	})
}

// Swarm's DNS lists only the tasks that pass the probe. New tasks that did not find a holder would form an empty cluster.
func TestSingleProbePassesForTheLastHolder(t *testing.T) {
	onSite(t, inMemory, func(s *manualSite) {
		bad := s.reject(s.lossy())
		healthy := s.probeOf(bad)

		if healthy() {
			s.t.Error("a rejected node passes beside the serving one")
		}

		s.MustStop(s.old)

		if !healthy() {
			s.t.Error("the node with the only copy of the state fails")
		}

		s.wantCounters(s.launch("again", good("1.0.0")))
		s.Await("the node fails again", func() bool { return !healthy() })
	})
}

func TestSingleProbePassesForANodeAloneOnTrial(t *testing.T) {
	onSite(t, inMemory, func(s *manualSite) {
		cfg := good("1.1.0")
		cfg.Rollout.StageTime = time.Hour

		n := s.launch("new", cfg)
		s.awaitUnready(n, "is gating")
		s.MustStop(s.old)

		if status, body := n.Probe(s.t.Context(), "/healthz"); status != http.StatusOK || n.Ready(s.t.Context()) == nil {
			s.t.Errorf("/healthz answers %d %s; want it to pass while the node is not ready", status, body)
		}
	})
}
