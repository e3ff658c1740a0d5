//go:build scenarios

package storage_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// A running cluster gains the protections with its next release, and can return to the one without them.
func TestAdoptAndRollBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "abc", flags: "--volatile"})
		replace := func(release, flags string) {
			old := s.Nodes()
			s.flags = flags
			s.WaitReady(s.deploy(release, 0)...)
			s.MustStop(old...)
			s.Advance(5 * time.Second)
		}

		replace("1.1.0", "--rollout-bake 3s")
		s.crash(s.Node(0))
		s.WaitReady(s.Nodes()...)
		s.write()

		all := s.Nodes()
		s.MustStop(all...)
		s.restart(all...)
		s.WaitReady(s.Nodes()...)
		replace("1.0.0", "--volatile --durability off")

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the cluster lost %s", got)
		}
	})
}

// As with the Compose file, only the new release turns automatic rollouts off, and an operator moves the state.
func TestManualRolloutAndUndo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "aaa", flags: "--production"})
		s.flags += " --auto-rollout=false"
		s.WaitReady(s.deploy("1.1.0", 0)...)

		for _, release := range []string{"1.1.0", "1.0.0", "1.1.0"} {
			s.Eventually(func() (err error) {
				if release == "1.0.0" {
					_, err = s.Node(0).Admin().UndoRollout(t.Context(), admin.UndoRequest{})
				} else {
					_, err = s.Node(0).Admin().StartRollout(t.Context(), admin.StartRequest{To: release, BakeMS: 600_000})
				}

				return err
			})
			s.awaitShards(release)
			s.Advance(5 * time.Second)
			s.WaitReady(s.Nodes()...)
			s.write()
		}

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the cluster lost %s", got)
		}
	})
}
