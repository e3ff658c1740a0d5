//go:build scenarios

package fullstop_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/backupfile"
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
