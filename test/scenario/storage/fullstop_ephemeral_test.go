//go:build scenarios

package storage_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const emptyDir = "--durability async --checkpoint=false --ephemeral-data-dir"

// All nodes crash, and only the owner has stored the last write. It returns after its shards have gone on without it.
func TestEphemeralDirectoryIsNotAwaited(t *testing.T) {
	simulate(t, emptyDir, func(s *site) {
		owner, mirror := s.holders(0)
		address := addressOf(0).String()

		mirror.store.Inject(memstore.Faults{Write: store.ErrFull})
		s.write(0, addPages{Count: 1})
		s.Advance(900 * time.Millisecond)
		s.Kill(nodesOf(s.machines)...)

		for _, m := range s.machines {
			m.store.Crash()
			m.store.Inject(memstore.Faults{})
		}

		s.start(s.without(owner)...)
		s.Advance(cluster.DefaultFenceAfter - 5*time.Second)

		if got := s.status().Health; got != admin.Unavailable {
			s.t.Errorf("the cluster is %s before the fence, want it to wait for the owner", got)
		}

		s.Advance(15 * time.Second)

		if got := s.status(); got.Health == admin.Unavailable {
			s.t.Fatalf("after the fence, the cluster is unavailable: %q", got.Reasons)
		}

		s.pages[address]--
		s.wantPages()

		s.Advance(5 * time.Minute)
		s.start(owner)
		s.Advance(2 * time.Minute)

		if got := s.restoreCopy(owner, admin.RestoreSelection{Only: admin.RestoreLost}); got.Conflicts.Count != 1 {
			s.t.Errorf("restore --lost = %+v, want a conflict for %s", got, address)
		}

		s.restoreCopy(owner, admin.RestoreSelection{Keys: []string{address}})
		s.pages[address]++
		s.wantPages()
	}, withSimulatedStore)
}

// restoreCopy restores from the only retained copy, which a machine must have.
func (s *site) restoreCopy(m *machine, selection admin.RestoreSelection) *admin.PartialRestore {
	s.t.Helper()

	operator, path := s.entry().Admin(), filepath.Join(s.t.TempDir(), "copy")

	all, err := operator.Copies(s.t.Context())
	if err != nil || len(all.Copies) != 1 || all.Copies[0].Node != m.Name().String() {
		s.t.Fatalf("Copies() = %+v, %v; want one of %s", all, err, m.name)
	}

	_, err = operator.FetchCopy(s.t.Context(), all.Copies[0].ID, path)
	s.check(err)

	b, err := os.ReadFile(path)
	s.check(err)

	r, err := operator.Restore(s.t.Context(), bytes.NewReader(b), int64(len(b)), admin.RestoreOptions{Select: &selection}, nil)
	s.check(err)

	return r.Partial
}

// The mirror's store is gone, so the owner's directory has the only copy. The shard waits, and the status says what to check.
func TestOnlyCopyInAnEphemeralDirectoryIsAwaited(t *testing.T) {
	simulate(t, emptyDir, func(s *site) {
		owner, mirror := s.holders(0)

		s.Kill(nodesOf(s.machines)...)
		withSimulatedStore(mirror)
		s.start(s.without(owner)...)
		s.Advance(10 * time.Minute)

		if got := s.status(); got.Health != admin.Unavailable || !strings.Contains(strings.Join(got.Reasons, ";"), "ephemeral") {
			s.t.Errorf("the cluster is %s: %q; want it to wait for an ephemeral directory", got.Health, got.Reasons)
		}

		s.start(owner)
		s.Advance(time.Minute)

		if got, err := s.read(addressOf(0).String()); got != 1 || err != nil {
			s.t.Errorf("%s has %d pages, %v; want 1", addressOf(0), got, err)
		}
	}, withSimulatedStore)
}

func TestForecastKnowsEphemeralDirectories(t *testing.T) {
	simulate(t, emptyDir, func(s *site) {
		forecast, err := s.entry().Admin().Forecast(s.t.Context())
		s.check(err)

		for _, p := range forecast.Predictions {
			if (p.Loses == admin.LosesUnknown && strings.Contains(p.Why, "ephemeral")) != (p.Scenario == admin.PowerFailure) {
				s.t.Errorf("%+v; want only a power failure to depend on the ephemeral directories", p)
			}
		}
	})
}
