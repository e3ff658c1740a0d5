package persist_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// stopWithAQuarantine leaves the shard on the host "old", and total/0 alone in the checkpoint of "new". The table does
// not show that stop.
func (s *site) stopWithAQuarantine() {
	s.rollOut()
	s.Advance(3 * time.Second)
	s.raise("total/0", raise{By: 1 << 40}) // too large for the old release

	_, err := s.admin().UndoRollout(s.t.Context(), admin.UndoRequest{})
	fleettest.Must(s.t, err)
	s.Advance(5 * time.Second)

	if list, err := s.admin().Quarantined(s.t.Context()); err != nil || len(list) != 1 {
		s.t.Fatalf("quarantined: %+v, %v; want one process", list, err)
	}

	s.Kill(s.nodes["keeper"])
	s.t.Log("the host exits with", s.Stop(s.nodes["new"]))
}

func (s *site) forceLeave(name string) {
	s.Eventually(func() error {
		_, err := s.admin().ForceLeave(s.t.Context(), s.nodes[name].Name().String())

		return err
	})
}

func TestQuarantinedProcessOutlivesItsShard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.stopWithAQuarantine()
		s.Kill(s.nodes["old"])

		s.launch("keeper")
		s.forceLeave("old")
		s.Advance(time.Second)
		s.WaitReady(s.launch("new"))

		if got, err := node.Call[int64](t.Context(), s.nodes["new"].Node, "total/0", raise{}); err != nil || got != s.want["total/0"] {
			t.Errorf("total/0 = %d, %v; want %d", got, err, s.want["total/0"])
		}
	})
}

// The process was given up and reset while its node was away. That node's copy must not wait for another owner.
func TestCheckpointOfAnEndedQuarantineIsSettled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.stopWithAQuarantine()

		s.launch("keeper")
		s.forceLeave("new")
		s.Eventually(func() error {
			_, err := s.admin().ResetProcess(t.Context(), "total/0")

			return err
		})
		s.Await("the quarantine has ended", func() bool {
			list, err := s.admin().Quarantined(t.Context())

			return err == nil && len(list) == 0
		})

		s.launch("new")
		s.Await("the copy is retained", func() bool { return s.log.Has("retained state that the cluster may lack") })
	})
}
