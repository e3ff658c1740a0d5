//go:build scenarios

package service_test

import (
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// The leader marks a silent node as draining, and dies before it has fenced it.
func TestUnfinishedReservationDrainsNoNode(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		leader := s.start(release("1.0.0"))
		owner := s.start(release("1.0.1"))
		eachKey(func(key string) { add(t, owner, key, 1) })
		s.Rollout("1.0.1")
		s.Partition(leader)

		marked := errors.New("marked")

		err := leader.Admin().Events(t.Context(), admin.EventFilter{Follow: true}, func(e admin.Event) error {
			if e.Type == "member.reserved" {
				return marked
			}

			return nil
		})
		if !errors.Is(err, marked) {
			t.Fatal(err)
		}

		s.Kill(leader)
		s.Heal()
		leader = s.boot(s.configs[leader])
		s.Advance(10 * time.Second)

		members, err := leader.Admin().Members(t.Context())
		must(t, err)

		for _, m := range members {
			if m.Release == "1.0.0" && m.Shards > 0 {
				t.Errorf("%d shards have returned to the old release", m.Shards)
			}
		}

		s.wantNoLosses()
	})
}
