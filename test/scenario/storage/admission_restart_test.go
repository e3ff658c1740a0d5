//go:build scenarios

package storage_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// quarantineOnOwner returns the owner and the mirror of all shards. The special process is too large for the mirror.
func (s *admissionSite) quarantineOnOwner() (owner, mirror *testcluster.Node) {
	s.mirrored = true
	mirror = s.populate(s.start("old", "1.0.0"))
	owner = s.start("new", "2.0.0")
	s.rollOut("2.0.0")
	s.deposit(owner, special, tooLarge)
	s.awaitQuarantine()
	s.Await("all shards are mirrored", func() bool { return s.status().Shards.Mirrored == accountShards })
	s.Advance(2 * time.Second)

	return owner, mirror
}

// powerFailure kills all nodes, and restarts only the keeper and the mirror.
func (s *admissionSite) powerFailure() (mirror *testcluster.Node) {
	s.Kill(s.Nodes()...)
	s.startKeeper()
	mirror = s.start("old", "1.0.0")
	s.Advance(40 * time.Second)

	return mirror
}

func TestPartialMirrorWaitsForTheOwner(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
		s.quarantineOnOwner()
		s.powerFailure()
		s.wantLost(s.start("new", "2.0.0"))
	})
}

func TestPartialMirrorReplacesAnAbandonedOwner(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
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
		simulateAdmission(t, node.Config{Checkpoint: true}, func(s *admissionSite) {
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
	simulateAdmission(t, node.Config{Checkpoint: true}, func(s *admissionSite) {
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
	simulateAdmission(t, node.Config{Checkpoint: true}, func(s *admissionSite) {
		n := s.populate(s.start("host", "1.0.0"))

		go node.Call[int64](s.t.Context(), n.Node, special, audit{Takes: time.Minute})

		s.Advance(time.Millisecond)
		s.t.Log("the host exits with", s.Stop(n))
		s.wantLost(s.start("host", "1.0.0"))
		s.Advance(time.Minute)
	})
}

// mirrorOnly returns the owner of all shards, and their mirror, which owns none.
func (s *admissionSite) mirrorOnly() (owner, mirror *testcluster.Node) {
	s.mirrored = true
	mirror = s.populate(s.start("old", "1.0.0"))
	owner = s.start("new", "2.0.0")
	s.rollOut("2.0.0")
	s.Await("all shards are mirrored", func() bool { return s.status().Shards.Mirrored == accountShards })

	return owner, mirror
}

// awaitOnlyTheMirror kills both hosts and forces the owner to leave, so that the shards wait only for the mirror.
func (s *admissionSite) awaitOnlyTheMirror() (mirror *testcluster.Node) {
	owner, mirror := s.mirrorOnly()
	s.Kill(owner, mirror)
	s.Advance(3 * time.Minute)
	s.forceLeave(owner)

	name, status := mirror.Name().String(), s.status()
	named := slices.ContainsFunc(status.Reasons, func(reason string) bool {
		return strings.HasPrefix(reason, name) && strings.Contains(reason, "segue force-leave")
	})

	if !named || status.Shards.Waiting != accountShards {
		s.t.Errorf("%d shards wait because of %q; want all, for %s", status.Shards.Waiting, status.Reasons, name)
	}

	for _, l := range s.losses() {
		if !l.Stranded || l.Node != name {
			s.t.Errorf("the losses list %+v; want only shards that wait for %s", l, name)
		}
	}

	return mirror
}

func (s *admissionSite) forceLeave(n *testcluster.Node) {
	_, err := s.keeper.Admin().ForceLeave(s.t.Context(), n.Name().String())
	s.check(err)
	s.Advance(5 * time.Second)
}

func TestFormerMirrorWithoutShardsIsAwaited(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
		s.awaitOnlyTheMirror()

		spare := s.start("spare", "2.0.0")
		if _, err := s.call(spare, special, deposit{}); err == nil || !strings.Contains(err.Error(), "reserved for its stopped mirror") {
			s.t.Errorf("a call fails with %v, want the mirror to be named", err)
		}

		s.wantLost(s.start("old", "2.0.0"))
	})
}

func TestAwaitedMirrorCanBeForcedToLeave(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
		s.forceLeave(s.awaitOnlyTheMirror())

		if lost := s.refused(s.start("spare", "2.0.0")); len(lost) != accounts {
			s.t.Errorf("%q are refused, want all accounts", lost)
		}
	})
}

func TestNodeIsAwaitedAfterACrashInItsRestore(t *testing.T) {
	simulateAdmission(t, node.Config{Checkpoint: true}, func(s *admissionSite) {
		first := s.populate(s.start("host", "1.0.0"))
		s.MustStop(first)

		epochs := func() (list []segue.Epoch) {
			owners, err := s.keeper.Admin().Owners(s.t.Context(), admin.OwnerFilter{})
			s.check(err)

			for i := range owners {
				list = append(list, owners[i].Epoch)
			}

			return list
		}

		before, second := epochs(), s.launch("host", "1.0.0")
		for slices.Min(epochs()) <= slices.Max(before) {
			s.Advance(100 * time.Microsecond)
		}

		s.Kill(second)

		if attempts, _ := filepath.Glob(s.Dir(s.root+"/host") + "/checkpoint.restoring-*"); len(attempts) == 0 {
			s.t.Fatal("the restore had ended before the crash")
		}

		s.start("spare", "1.0.0")
		s.Advance(3 * time.Minute)
		s.wantLost(s.start("host", "1.0.0"))
	})
}
