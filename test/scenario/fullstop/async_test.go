//go:build scenarios

package fullstop_test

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
