//go:build scenarios

package storage_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

func (s *site) without(m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(s.machines), func(other *machine) bool { return other == m })
}

// pairAgain restarts the cluster, after which the mirrors receive each large state in chunks.
func (s *site) pairAgain() {
	s.MustStop(nodesOf(s.machines)...)
	s.start(s.machines...)
	s.WaitReady(nodesOf(s.machines)...)
	s.awaitMirrors()
}

func TestMirrorRetainsALargeState(t *testing.T) {
	simulate(t, "--drain-timeout 20s", func(s *site) {
		s.write(0, addPages{Count: 300, Bytes: 4 << 10})
		s.pairAgain()

		_, mirror := s.holders(0)
		s.obstruct(mirror)
		s.signalAll(0)

		if err := mirror.Wait(); err == nil {
			s.t.Fatal("the mirror exited without an error")
		}

		if !slices.Contains(s.retained(mirror), addressOf(0)) {
			s.t.Errorf("the retained memory of the mirror lacks %s", addressOf(0))
		}
	})
}

// retained lists the processes in the retained files of a machine.
func (s *site) retained(m *machine) (list []segue.Address) {
	paths, err := filepath.Glob(filepath.Join(s.Dir(m.dir), "*.retained"))
	s.check(err)

	for _, path := range paths {
		content, err := os.ReadFile(path)
		s.check(err)

		r, err := backupfile.NewReader(bytes.NewReader(content))
		s.check(err)

		for p, err := range r.All() {
			s.check(err)

			list = append(list, p.Address)
		}
	}

	return list
}

// Recovery must not resume the survivor's outdated mirrors, although its log lacks the entry that ended them.
func TestRecoveryResumesNoOutdatedMirror(t *testing.T) {
	simulate(t, "--drain-timeout 10s", func(s *site) {
		survivor, lost := s.machines[2], s.machines[:2]

		var mirrored []string

		for i := range journals {
			if _, mirror := s.holders(i); mirror == survivor {
				mirrored = append(mirrored, addressOf(i).String())
			}
		}

		s.Partition(survivor.Node)
		s.Advance(6 * time.Second)
		s.writeAll()
		s.Stop(survivor.Node)
		s.Kill(nodesOf(lost)...)
		s.Heal()
		s.start(survivor)
		s.Advance(time.Minute)

		_, err := survivor.Admin().Recover(s.t.Context(), admin.RecoverRequest{Lost: []string{lost[0].Name().String(), lost[1].Name().String()}})
		s.check(err)
		s.Advance(time.Minute)

		retained := s.retained(survivor)

		for _, address := range mirrored {
			if got, err := s.read(address); !errors.Is(err, segue.ErrProcessLost) {
				s.t.Errorf("%s has %d pages, %v; want it lost, since %d were acknowledged", address, got, err, s.pages[address])
			}

			if !slices.ContainsFunc(retained, func(a segue.Address) bool { return a.String() == address }) {
				s.t.Errorf("the mirror's copy of %s was not retained", address)
			}
		}
	})
}

// The mirror's async copy waits for the owner, and cannot be handed over meanwhile.
func TestFormerMirrorStopsWhileItsOwnerIsAway(t *testing.T) {
	simulate(t, stores["async"], func(s *site) {
		owner, mirror := s.holders(0)
		spare := &machine{name: "spare"}
		spare.replaceDisk(s.t.TempDir())

		s.Kill(nodesOf(s.machines)...)
		s.start(append(s.without(owner), spare)...)
		s.Advance(time.Minute)
		mirror.Terminate()
		s.Advance(30 * time.Second)

		if !mirror.Returned() {
			s.t.Fatal("the former mirror waits for its drain timeout")
		}

		if err := mirror.Wait(); err == nil || !strings.Contains(err.Error(), "start it with its data directory") {
			s.t.Errorf("the former mirror exited with %v; want advice to keep its data directory", err)
		}

		_, err := s.entry().Admin().ForceLeave(s.t.Context(), owner.Name().String())
		s.check(err)
		s.start(mirror)
		s.wantPages()
	})
}

func TestLateMirrorKeepsWhatARestoredOwnerLacks(t *testing.T) {
	simulate(t, stores["sync"], func(s *site) {
		owner, mirror := s.holders(0)
		s.wantLateCopyRetained(owner, mirror)
	})
}

func TestLateOwnerKeepsWhatARestoredMirrorLacks(t *testing.T) {
	simulate(t, stores["sync"], func(s *site) {
		owner, mirror := s.holders(0)
		s.wantLateCopyRetained(mirror, owner)
	})
}

// wantLateCopyRetained restores one holder of the first journal from a snapshot, and starts the other late. The
// snapshot is so recent that the log shows no later commit of its store.
func (s *site) wantLateCopyRetained(restored, late *machine) {
	s.t.Helper()

	snapshot := s.copyDisk(restored)

	s.write(0, addPages{Count: 1})
	s.Kill(nodesOf(s.machines)...)
	restored.replaceDisk(snapshot)
	s.returnLate(late)

	address := addressOf(0).String()
	if got, err := s.read(address); got != s.pages[address]-1 || err != nil {
		s.t.Fatalf("%s has %d pages, %v; want it to resume without the last write", address, got, err)
	}

	all, err := s.entry().Admin().Copies(s.t.Context())
	if err != nil || len(all.Copies) != 1 || !slices.Equal(all.Copies[0].Shards, []segue.ShardID{segue.ShardOf(addressOf(0), shards)}) {
		s.t.Fatalf("Copies() = %+v, %v; want one, of the shard of %s", all, err, address)
	}

	if !slices.Contains(s.retained(late), addressOf(0)) {
		s.t.Errorf("the retained copy of the late node lacks %s", address)
	}
}

func TestLateMirrorDeletesAnEqualCopy(t *testing.T) {
	simulate(t, stores["sync"], func(s *site) {
		_, mirror := s.holders(0)

		s.Kill(nodesOf(s.machines)...)
		s.returnLate(mirror)
		s.wantIntact()
	})
}

// returnLate starts all machines, one of them after the others have resumed its shards.
func (s *site) returnLate(late *machine) {
	s.start(s.without(late)...)
	s.Advance(time.Minute)
	s.start(late)
	s.Advance(15 * time.Minute)
}
