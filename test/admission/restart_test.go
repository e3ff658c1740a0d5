//go:build scenarios

package admission_test

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testcluster"
	"github.com/segue-cluster/segue/node"
)

// quarantineOnOwner returns the owner and the mirror of all shards. The special process is too large for the mirror.
func (s *site) quarantineOnOwner() (owner, mirror *testcluster.Node) {
	s.mirrored = true
	mirror = s.populate(s.start("old", "1.0.0"))
	owner = s.start("new", "2.0.0")
	s.rollOut("2.0.0")
	s.deposit(owner, special, tooLarge)
	s.awaitQuarantine()
	s.Await("all shards are mirrored", func() bool { return s.status().Shards.Mirrored == shards })
	s.Advance(2 * time.Second)

	return owner, mirror
}

// powerFailure brings only the keeper and the mirror back.
func (s *site) powerFailure() (mirror *testcluster.Node) {
	s.Kill(s.Nodes()...)
	s.startKeeper()
	mirror = s.start("old", "1.0.0")
	s.Advance(40 * time.Second)

	return mirror
}

func TestPartialMirrorWaitsForTheOwner(t *testing.T) {
	simulate(t, durable, func(s *site) {
		s.quarantineOnOwner()
		s.powerFailure()
		s.wantLost(s.start("new", "2.0.0"))
	})
}

func TestPartialMirrorReplacesAnAbandonedOwner(t *testing.T) {
	simulate(t, durable, func(s *site) {
		owner, _ := s.quarantineOnOwner()
		mirror := s.powerFailure()
		_, err := s.keeper.Admin().ForceLeave(s.t.Context(), owner.Name().String())
		s.check(err)
		s.wantLost(mirror, special)
		s.accept(mirror, special)
	})
}

func TestQuarantineEndsDuringACheckpoint(t *testing.T) {
	for _, turn := range []time.Duration{0, 1500 * time.Millisecond, 4 * time.Second} {
		simulate(t, node.Config{Checkpoint: true}, func(s *site) {
			owner, mirror := s.quarantineOnOwner()
			s.occupy(owner, turn)
			s.MustStop(mirror, owner)
			owner = s.start("new", "2.0.0")
			s.start("old", "2.0.0")
			s.wantLost(owner)
		})
	}
}

func TestStoppedHeirReportsWhatItLacks(t *testing.T) {
	simulate(t, node.Config{Checkpoint: true}, func(s *site) {
		source := s.populate(s.start("old", "1.0.0"))
		target := s.start("new", "2.0.0")
		s.occupy(source, 15*time.Second)
		s.rollOut("2.0.0")
		s.Kill(source)
		s.Advance(10 * time.Second)
		s.MustStop(target)
		s.Advance(5 * time.Second)

		target = s.start("new", "2.0.0")

		lost := s.refused(target)
		if !slices.Contains(lost, special) || len(lost) == accounts {
			s.t.Errorf("%q are refused, want %s but not the accounts that had arrived", lost, special)
		}

		s.MustStop(target)
		target = s.start("new", "2.0.0")
		s.wantLost(target, lost...)
		s.accept(target, lost...)
	})
}

func TestStuckQueryDoesNotCostItsProcess(t *testing.T) {
	simulate(t, node.Config{Checkpoint: true}, func(s *site) {
		n := s.populate(s.start("host", "1.0.0"))

		go node.Call[int64](s.t.Context(), n.Node, special, audit{Takes: time.Minute})

		s.Advance(time.Millisecond)
		s.t.Log("the host exits with", s.Stop(n))
		s.wantLost(s.start("host", "1.0.0"))
		s.Advance(time.Minute)
	})
}
