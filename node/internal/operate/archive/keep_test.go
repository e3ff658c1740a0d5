//go:build scenarios

package archive_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func (s *site) wantRestorable() {
	s.t.Helper()
	s.change(0, 5, change{Deposit: 1})
	s.restore(admin.KeptRestoreRequest{BackupRef: beforeBad, Kinds: []string{"account"}})
	s.want(0, 5, view{Balance: 100})
}

func TestStoppingNodesHandTheirBackupsOver(t *testing.T) {
	simulate(t, on, func(s *site) {
		s.change(0, 5, change{Deposit: 100})
		s.deploy("1.1.0")

		for range 2 { // two nodes of the release have the backup, so the new ones fetch it only during the stop
			old := s.nodes
			s.nodes = s.launch("1.1.0", 0)
			must(s.t, s.Stop(old...))

			if left := s.files(old...); len(left) > 0 {
				s.t.Errorf("nodes that have left still have %q", left)
			}
		}

		s.wantRestorable()
	})
}

func (s *site) holders() []*seguetest.Node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *seguetest.Node) bool { return len(s.files(n)) == 0 })
}

func TestLostAndDamagedCopiesAreReplaced(t *testing.T) {
	simulate(t, on, func(s *site) {
		s.change(0, 5, change{Deposit: 100})
		s.deploy("1.1.0")
		s.list()

		holders := s.holders()
		if len(holders) != 2 {
			s.t.Fatalf("%d nodes have the backup, want two", len(holders))
		}

		path := s.files(holders[0])[0]
		intact, _ := os.ReadFile(path)
		must(s.t, os.WriteFile(path, bytes.Replace(intact, []byte("account/3"), []byte("account/9"), 1), 0o600))

		d, err := holders[0].Admin().DiffBackup(s.t.Context(), admin.DiffRequest{BackupRef: beforeBad}, nil)
		if err != nil || d.Unchanged != 5 {
			s.t.Errorf("comparison with a damaged copy = %+v, %v; want that with the other copy", d, err)
		}

		s.Advance(time.Minute)
		s.Kill(holders[1])
		s.nodes = slices.DeleteFunc(s.nodes, func(n *seguetest.Node) bool { return n == holders[1] })
		s.Advance(time.Minute)

		for _, n := range s.nodes {
			if files := s.files(n); len(files) != 1 {
				s.t.Fatalf("a remaining node has %q, want the backup", files)
			} else if now, _ := os.ReadFile(files[0]); !bytes.Equal(now, intact) {
				s.t.Errorf("%s differs from the original", files[0])
			}
		}

		s.wantRestorable()
	})
}

func reasons(list []admin.KeptBackup) (all []admin.BackupReason) {
	for _, b := range list {
		all = append(all, b.Reason)
	}

	return all
}

func TestScheduledBackupsExpire(t *testing.T) {
	simulate(t, node.BackupPolicy{Keep: 2, Every: time.Minute, MaxAge: 5 * time.Minute}, func(s *site) {
		s.change(0, 5, change{Deposit: 100})
		s.deploy("1.1.0")
		s.Advance(210 * time.Second)

		list := s.list()
		if got, want := reasons(list), []admin.BackupReason{admin.Scheduled, admin.Scheduled, admin.BeforeRollout}; !slices.Equal(got, want) {
			s.t.Fatalf("backups = %q, want %q", got, want)
		}

		if gap := list[0].Started.Sub(list[1].Started); gap < time.Minute || gap > 65*time.Second {
			s.t.Errorf("scheduled backups are %v apart, want a minute", gap)
		}

		if got := s.status(); got.Newest != list[0].ID || got.AgeMS > 65_000 || got.Overdue || got.Failure != "" {
			s.t.Errorf("status = %+v, want the newest backup", got)
		}

		s.Advance(150 * time.Second)

		if got := reasons(s.list()); slices.Contains(got, admin.BeforeRollout) || len(s.files(s.nodes...)) != 4 {
			s.t.Errorf("backups = %q in %q, want two copies of two scheduled ones", got, s.files(s.nodes...))
		}
	})
}

func TestClustersShareADirectory(t *testing.T) {
	policy := node.BackupPolicy{Keep: 2, Dir: t.TempDir()}

	simulate(t, policy, func(s *site) {
		s.change(0, 5, change{Deposit: 100})
		s.deploy("1.1.0")

		other := open(s.t, policy)
		other.deploy("1.1.0")
		other.deploy("1.1.1")
		other.deploy("1.1.2")

		if list := other.list(); len(list) != 2 || list[1].Rollout != 2 || len(list[0].Nodes) != 3 {
			s.t.Errorf("backups of the other cluster = %+v, want only its newest two, seen by all nodes", list)
		}

		if files, _ := filepath.Glob(filepath.Join(policy.Dir, "*", "*")); len(files) != 3 {
			s.t.Errorf("files = %q, want those two and one of this cluster", files)
		}

		s.wantRestorable()
	})
}

func TestNoNodeDeletesWhatAnotherKeeps(t *testing.T) {
	simulate(t, node.BackupPolicy{Keep: 3, Dir: t.TempDir()}, func(s *site) {
		s.change(0, 5, change{Deposit: 100})
		s.deploy("1.1.0")

		request := admin.KeptRestoreRequest{BackupRef: beforeBad, All: true}
		oldest := admin.BackupRef{Backup: s.restore(request).Undo}
		s.restore(request)
		s.restore(request)

		s.policy.Keep = 1
		s.launch("1.2.0", 0)

		if list := s.list(); len(list) != 4 {
			s.t.Fatalf("backups beside nodes with a lower count = %+v, want all four", list)
		}

		for range 2 { // the backup before each restore would displace the one that is being restored
			s.restore(admin.KeptRestoreRequest{BackupRef: oldest, All: true})
			s.list()
		}
	})
}

func TestCreatedProcessesAreRemovedOnlyByOwnBackups(t *testing.T) {
	simulate(t, on, func(s *site) {
		other := open(s.t, on)
		other.change(0, 1, change{Deposit: 1})
		s.change(0, 5, change{Deposit: 100})

		var file bytes.Buffer

		_, err := other.admin().Backup(s.t.Context(), &file, nil)
		must(s.t, err)

		_, err = s.admin().Restore(s.t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()),
			admin.RestoreOptions{Select: &admin.RestoreSelection{All: true, RemoveCreated: true}}, nil)
		wantError(s.t, err, segue.ErrRefused, "another cluster")
		s.want(0, 5, view{Balance: 100})
	})
}
