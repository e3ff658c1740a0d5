//go:build scenarios

package service_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// An older release takes over from a dead node. No call reveals that it cannot read the state, but the status must.
func TestUnusedParkedProcessDegradesTheStatus(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a test
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		former, next := ledgerReleases(new(atomic.Bool))
		former.Checkpoint = false
		s.start(former)
		owner := s.start(next)
		s.Rollout("2.0.0")

		_, err := bookAt(t, owner, journalEntry{Pages: 1})
		must(t, err)
		s.Kill(owner)
		s.Advance(time.Minute)

		status, err := s.Admin().Status(t.Context())
		if err != nil || status.Health != admin.Degraded || status.Unread != 1 {
			t.Errorf("the status is %s with %d parked processes (%q), %v; want degraded with 1", status.Health, status.Unread, status.Reasons, err)
		}

		// A starting node learns of parked processes only with its first lease.
		late := s.Launch(node.Config{Voters: 1, DataDir: t.TempDir()})

		for range 1000 {
			if status, err := late.Admin().Status(t.Context()); err == nil && status.Health == admin.Healthy {
				t.Fatal("a starting node reports a healthy cluster")
			}

			s.Advance(time.Millisecond)
		}

		s.Kill(s.Nodes()...)
	})
}
