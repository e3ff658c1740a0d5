//go:build scenarios

package service_test

import (
	"strings"
	"testing"
	"time"
)

func TestStopOfAnIsolatedSoleVoterFails(t *testing.T) {
	for name, fenceAfter := range map[string]time.Duration{"peer is fenced": 10 * time.Second, "peer is not fenced": time.Hour} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				cfg := release("1.0.0")
				cfg.Voters, cfg.FenceAfter = 1, fenceAfter
				voter := s.start(cfg)
				s.start(cfg)
				s.Partition(voter)

				if err := s.Stop(voter); err == nil || !strings.Contains(err.Error(), "no quorum without it") {
					t.Errorf("Stop = %v, want an error about the vote", err)
				}
			})
		})
	}
}

// The voter may have promoted the other node just before it died, and would then need it after its restart.
func TestStopWithoutTheSoleVoterFails(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a test
		cfg := release("1.0.0")
		cfg.Voters = 1
		voter, nonvoter := s.start(cfg), s.start(cfg)
		s.start(cfg)
		s.Kill(voter)

		if err := s.Stop(nonvoter); err == nil || !strings.Contains(err.Error(), "no quorum without it") {
			t.Errorf("Stop = %v, want an error about the vote", err)
		}

		s.Kill(s.Nodes()...)
	})
}
