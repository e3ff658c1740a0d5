//go:build scenarios

package storage_test

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// crashAfterAnUnsyncedWrite cuts the power when only the mirror has stored the last write to journal 0.
func (s *site) crashAfterAnUnsyncedWrite() (mirror *machine, others []*machine) {
	owner, mirror := s.holders(0)
	owner.store.Inject(memstore.Faults{Write: store.ErrFull})
	s.write(0, addPages{Count: 1})
	s.Advance(900 * time.Millisecond)
	s.Kill(nodesOf(s.machines)...)

	for _, m := range s.machines {
		m.store.Crash()
		m.store.Inject(memstore.Faults{})
	}

	return mirror, slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == mirror })
}

func withSimulatedStore(m *machine) { m.store = memstore.New(memstore.Config{}) }

func TestMirrorHasStoredMoreThanItsOwner(t *testing.T) {
	simulate(t, stores["async"], func(s *site) {
		s.crashAfterAnUnsyncedWrite()
		s.start(s.machines...)
		s.wantPages()
	}, withSimulatedStore)
}

func TestAcceptanceKeepsTheNewerCopyOfALateMirror(t *testing.T) {
	simulate(t, stores["async"], func(s *site) {
		mirror, others := s.crashAfterAnUnsyncedWrite()
		s.start(others...)
		s.Advance(time.Minute)

		address := addressOf(0).String()
		if got, err := s.read(address); got != s.pages[address]-1 || err != nil {
			s.t.Fatalf("%s has %d pages, %v; want its owner to resume without the last write", address, got, err)
		}

		s.start(mirror)
		s.Advance(time.Minute)

		operator := s.entry().Admin()
		_, err := operator.AcceptLosses(s.t.Context(), admin.AcceptRequest{All: true, Seen: s.status().Index})
		s.check(err)
		s.Advance(time.Minute)

		all, err := operator.Copies(s.t.Context())
		if err != nil || len(all.Copies) != 1 || all.Copies[0].Node != mirror.Name().String() {
			s.t.Errorf("Copies() = %+v, %v; want only that of %s", all, err, mirror.name)
		}
	}, withSimulatedStore)
}

// Each crash records a possible loss, but the copy that did not resume has no write that the other lacks.
func TestRepeatedCrashesRetainNoCopies(t *testing.T) {
	simulate(t, stores["async"], func(s *site) {
		for range 4 {
			s.writeAll()
			s.Kill(nodesOf(s.machines)...)
			s.start(s.machines...)
			s.wantPages()
			s.awaitMirrors()
		}

		s.Advance(2 * time.Minute)

		if losses, err := s.entry().Admin().Losses(s.t.Context()); len(losses) == 0 || err != nil {
			s.t.Fatalf("Losses() = %+v, %v; want some", losses, err)
		}

		if all, err := s.entry().Admin().Copies(s.t.Context()); len(all.Copies) > 0 || err != nil {
			s.t.Errorf("Copies() = %+v, %v; want none", all, err)
		}
	})
}

// The shard resumes without a write that only the late mirror has, and overtakes it before and after a further crash.
func TestRepeatedCrashesKeepTheOnlyCopyOfAWrite(t *testing.T) {
	simulate(t, stores["async"], func(s *site) {
		mirror, others := s.crashAfterAnUnsyncedWrite()
		s.start(others...)
		s.Advance(time.Minute)

		for range 2 {
			s.write(0, addPages{Count: 1})
			s.write(0, addPages{Count: 1})
			s.Advance(2 * time.Second)
			s.Kill(nodesOf(others)...)
			s.start(others...)
			s.Advance(time.Minute)
		}

		s.start(mirror)
		s.Advance(2 * time.Minute)

		if !slices.Contains(s.retained(mirror), addressOf(0)) {
			s.t.Errorf("%s has retained %v, want %s", mirror.name, s.retained(mirror), addressOf(0))
		}
	}, withSimulatedStore)
}
