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
	policy := node.BackupPolicy{Keep: 1, Dir: t.TempDir()}

	simulate(t, policy, func(s *site) {
		s.change(0, 5, change{Deposit: 100})
		s.deploy("1.1.0")

		other := open(s.t, policy)
		other.deploy("1.1.0")
		other.deploy("1.1.1")

		if list := other.list(); len(list) != 1 || list[0].Rollout != 2 || len(list[0].Nodes) != 3 {
			s.t.Errorf("backups of the other cluster = %+v, want only its newest, seen by all nodes", list)
		}

		if files, _ := filepath.Glob(filepath.Join(policy.Dir, "*", "*")); len(files) != 2 {
			s.t.Errorf("files = %q, want one of each cluster", files)
		}

		s.wantRestorable()
	})
}

func TestFailedBackupHoldsNothingUp(t *testing.T) {
	blocked := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(blocked, nil, 0o600))

	simulate(t, node.BackupPolicy{Dir: blocked}, func(s *site) {
		s.change(0, 5, change{Deposit: 100})

		var file bytes.Buffer

		_, err := s.admin().Backup(s.t.Context(), &file, nil)
		must(s.t, err)

		began := time.Now()
		s.deploy("1.1.0")

		if took := time.Since(began); took > 20*time.Second {
			s.t.Errorf("the deploy took %v of simulated time", took)
		}

		s.list()
		wantText(s.t, s.status().Failure, "before rollout 1", "not a directory", "--backup-dir")

		r, err := s.admin().Restore(s.t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()),
			admin.RestoreOptions{Select: &admin.RestoreSelection{All: true}}, nil)
		must(s.t, err)
		wantText(s.t, r.Partial.NoUndo, "not a directory")

		must(s.t, os.Remove(blocked))
		s.Advance(16 * time.Minute)

		if got := s.status(); got.Failure != "" || got.Newest == "" {
			s.t.Errorf("status after the repair = %+v, want a new backup", got)
		}
	})
}

// hangAll makes the handlers of some accounts hang.
func (s *site) hangAll(first, end int) {
	for key := first; key < end; key++ {
		go node.Call[struct{}](s.t.Context(), s.nodes[0].Node, address(key), hang{})
	}

	s.Advance(time.Second)
}

func (s *site) startRollout(release string) (ro admin.Rollout, took time.Duration) {
	s.t.Helper()
	s.launch(release, 0)

	began := time.Now()

	s.Eventually(func() (err error) {
		ro, err = s.admin().StartRollout(s.t.Context(), admin.StartRequest{To: release})

		return err
	})

	return ro, time.Since(began)
}

func TestHungProcessDoesNotFailTheRest(t *testing.T) {
	simulate(t, on, func(s *site) {
		s.change(0, 40, change{Deposit: 100})
		s.hangAll(0, 3)

		if ro, took := s.startRollout("1.1.0"); took > 30*time.Second {
			s.t.Errorf("the rollout started after %v of simulated time: %+v", took, ro)
		}

		if list := s.list(); len(list) != 1 || list[0].Processes != 40 || list[0].Unread != 3 {
			s.t.Fatalf("backups = %+v, want one of 40 processes with three unread", list)
		}

		saved, err := s.admin().SavedProcess(s.t.Context(), admin.SavedProcessRequest{BackupRef: beforeBad, Process: address(0)})
		if err != nil || saved.State != nil {
			s.t.Errorf("saved = %+v, %v; want no state", saved, err)
		}

		wantText(s.t, saved.Reason, "could not read")

		s.change(3, 4, change{Deposit: 1})
		s.restore(admin.KeptRestoreRequest{BackupRef: beforeBad, Keys: []string{address(3)}})
		s.want(3, 40, view{Balance: 100})
	})
}

func TestHungReleaseDoesNotHoldUpItsFix(t *testing.T) {
	simulate(t, on, func(s *site) {
		s.change(0, 400, change{Deposit: 100})
		s.hangAll(0, 400)

		ro, took := s.startRollout("1.1.0")
		if took > 90*time.Second || len(ro.Warnings) == 0 {
			s.t.Fatalf("the rollout started after %v of simulated time, with the warnings %q", took, ro.Warnings)
		}

		wantText(s.t, ro.Warnings[len(ro.Warnings)-1], "no backup was taken")
	})
}

func TestOperatorsBackupWaitsForTheClusters(t *testing.T) {
	simulate(t, node.BackupPolicy{Every: time.Minute}, func(s *site) {
		s.change(0, 5, change{Deposit: 100})

		first := s.list()[0]

		s.hangAll(0, 1)
		s.Advance(time.Until(first.Started.Add(time.Minute + 3*time.Second))) // the next one waits for the hung process

		time.AfterFunc(15*time.Second, func() { s.hung <- struct{}{} })

		b, err := s.admin().Backup(s.t.Context(), &bytes.Buffer{}, nil)
		if list := s.list(); err != nil || list[0].Unread != 1 || !b.Started.After(list[0].Started) {
			s.t.Errorf("backup = %+v, %v; want one after the newest of %+v", b, err, list)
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
