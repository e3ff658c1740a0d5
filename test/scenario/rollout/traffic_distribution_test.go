//go:build scenarios

package rollout_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

// A balancer that spreads one caller over three old nodes thereby spreads it over three new ones. One that keeps a client on
// a node keeps it on that node's counterpart.
func TestEachNodePassesToItsCounterpart(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		next := []*testcluster.Node{s.start(newRelease), s.start(newRelease), s.start(newRelease)}
		s.rollOut(50, 100)

		for client := range clients {
			for i := range next {
				old, current := s.get(s.old[i], "/node", client), s.get(next[i], "/node", client)
				if old != current || (old != target(s.old[i], "") && old != target(next[i], "")) {
					s.t.Fatalf("through the pair %d, client %d reaches %s and %s", i, client, old, current)
				}
			}
		}
	})
}
