//go:build scenarios

package retain_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func (s *site) bootAll() {
	s.t.Helper()

	for i := range s.nodes {
		s.boot(i)
	}

	s.WaitReady(s.nodes...)
	time.Sleep(10 * time.Second)
}

func (s *site) fill() {
	s.t.Helper()

	for i := range books {
		_, err := s.write(i, initial(i))
		s.must(err)
	}
}

func TestOldLossKeepsNoCopy(t *testing.T) {
	t.Parallel()

	rebuilt := node.Config{Expect: 3, Checkpoint: true, Kinds: []node.Kind{bookKind(1, node.WhenLost(node.Empty))}}

	inSite(t, "unaccepted, and clean restarts", rebuilt, func(s *site) {
		s.Kill(s.nodes...)
		s.bootAll()
		s.fill()

		for range 2 {
			s.MustStop(s.nodes...)
			s.bootAll()
			s.wantClean()
			s.wantIntact()
		}

		s.accept()
	})

	inSite(t, "unaccepted, and a further loss", node.Config{Expect: 3, Kinds: []node.Kind{bookKind(0, node.WhenLost(node.Empty))}}, func(s *site) {
		s.Kill(s.nodes...)
		s.bootAll()
		s.fill()
		s.fence(s.nodes[2])
		s.boot(2)

		_, path := s.fetch("memory")
		s.restore(path, admin.RestoreLost)
		s.wantIntact()
	})

	draft := node.NewKind(schema.MustDefine[count]("draft", 1), node.Durable(node.DurabilityOff),
		node.On("write", func(_ *node.Turn, _ *count, m count) (count, error) { return m, nil }))
	stored := node.Config{Expect: 3, Durability: node.DurabilitySync, Kinds: []node.Kind{bookKind(1), draft}}

	inSite(t, "accepted, and a crash", stored, func(s *site) {
		for i := range books {
			_, err := node.Call[count](s.t.Context(), s.nodes[0].Node, fmt.Sprint("draft/", i), count{1})
			s.must(err)
		}

		s.Kill(s.nodes...)
		s.bootAll()
		time.Sleep(time.Minute)
		s.accept()
		s.wantClean()

		s.Kill(s.nodes[2])
		time.Sleep(2 * fenceAfter)
		s.boot(2)
		time.Sleep(70 * time.Second)
		s.wantClean()
		s.wantIntact()
	})
}

func TestCheckpointedMirrorIsRetainedForANewLoss(t *testing.T) {
	t.Parallel()

	inSite(t, "owner's checkpoint gone", node.Config{Expect: 3, Checkpoint: true, Kinds: []node.Kind{bookKind(1)}}, func(s *site) {
		s.MustStop(s.nodes...)

		// Node 2 keeps no copy, so the shards that it shares with the others are only in their unfinished files.
		for i := range s.nodes {
			if path := s.files(i, "checkpoint")[0]; i == 2 {
				s.must(os.Remove(path))
			} else {
				s.must(os.Rename(path, path+".new-KILLED"))
			}
		}

		s.bootAll()
		time.Sleep(70 * time.Second)

		_, files := s.fetchAll()
		s.restoreLost(files...)
		s.wantIntact()
		s.accept()
		s.wantClean()
	})
}

func TestUnfinishedFileBecomesACopy(t *testing.T) {
	t.Parallel()

	inSite(t, "checkpoint", node.Config{Expect: 1, Checkpoint: true}, func(s *site) {
		s.MustStop(s.nodes[0])

		path := s.files(0, "checkpoint")[0]
		s.must(os.Rename(path, path+".new-KILLED"))
		s.boot(0)

		_, fetched := s.fetch("checkpoint")
		s.restore(fetched, admin.RestoreLost)
		s.wantIntact()
		s.accept()
		s.wantClean()
	})

	inSite(t, "memory", node.Config{Expect: 3}, func(s *site) {
		s.fence(s.nodes[2])

		path := s.files(2, "*.retained")[0]
		info, err := os.Stat(path)
		s.must(err)
		s.must(os.Truncate(path, info.Size()-50)) // within the last process
		s.must(os.Rename(path, filepath.Join(filepath.Dir(path), "retained.partial")))
		s.boot(2)

		_, fetched := s.fetch("memory")
		s.restore(fetched, admin.RestoreLost)

		lost := 0

		for i := range books {
			if got, err := s.write(i, 0); errors.Is(err, segue.ErrProcessLost) {
				lost++
			} else if got != initial(i) {
				s.t.Errorf("book %d has %d pages, %v, want %d", i, got, err, initial(i))
			}
		}

		if lost != 1 {
			s.t.Errorf("%d books are lost, want only the last of the file", lost)
		}

		s.accept()
		s.wantClean()
	})
}
