//go:build scenarios

package archive_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/node"
)

// blockedDir returns a directory for backups that cannot be created until the file at its path is removed.
func blockedDir(t *testing.T) string {
	t.Helper()

	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, nil, 0o600))

	return path
}

func TestFailedBackupHoldsUpARollout(t *testing.T) {
	t.Parallel()

	for name, remedy := range map[string]func(*site){
		"repaired": func(s *site) { must(s.t, os.Remove(s.policy.Dir)) },
		"skipped":  (*site).skipBackup,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, node.BackupPolicy{Dir: blockedDir(t)}, func(s *site) {
				s.change(0, 5, change{Deposit: 100})
				s.launch("1.1.0", 0)

				for range 3 {
					_, err := s.admin().StartRollout(s.t.Context(), admin.StartRequest{To: "1.1.0"})
					wantError(s.t, err, segue.ErrRetry, "not a directory")
					wantText(s.t, err.Error(), "--backup-dir", "segue backups skip")
					s.Advance(40 * time.Second)
				}

				wantText(s.t, s.status().Failure, "before rollout 1", "not a directory")
				remedy(s)
				s.Advance(time.Minute)

				if ro := s.Rollout("1.1.0"); ro.Revision != 1 || (len(s.list()) == 1) != (name == "repaired") {
					s.t.Errorf("rollout %d has the backups %+v", ro.Revision, s.list())
				}
			})
		})
	}
}

func (s *site) skipBackup() {
	_, err := s.admin().SkipBackup(s.t.Context())
	must(s.t, err)
}

func TestFailedBackupHoldsUpARestore(t *testing.T) {
	simulate(t, node.BackupPolicy{Dir: blockedDir(t)}, func(s *site) {
		s.change(0, 5, change{Deposit: 100})

		var file bytes.Buffer

		_, err := s.admin().Backup(s.t.Context(), &file, nil)
		must(s.t, err)

		restore := func() (admin.Restore, error) {
			return s.admin().Restore(s.t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()),
				admin.RestoreOptions{Select: &admin.RestoreSelection{All: true}}, nil)
		}

		for _, lapsed := range []bool{false, true} { // a skip serves one restore, and only for a while
			s.change(0, 5, change{Deposit: 1})

			if lapsed {
				s.skipBackup()
				s.Advance(11 * time.Minute)
			}

			_, err = restore()
			wantError(s.t, err, segue.ErrRefused, "not a directory")
			s.want(0, 5, view{Balance: 101})
			s.skipBackup()

			r, err := restore()
			must(s.t, err)
			wantText(s.t, r.Partial.NoUndo, "skipped")
			s.want(0, 5, view{Balance: 100})
		}

		_, err = restore()
		wantError(s.t, err, segue.ErrRefused, "segue backups skip")

		must(s.t, os.Remove(s.policy.Dir))
		s.Advance(16 * time.Minute)

		if got := s.status(); got.Failure != "" || got.Newest == "" {
			s.t.Errorf("status after the repair = %+v, want a new backup", got)
		}
	})
}

func TestSkipEndsASlowBackup(t *testing.T) {
	policy := node.BackupPolicy{Dir: t.TempDir()}

	simulate(t, policy, func(s *site) {
		s.change(0, 5, change{Deposit: 100})

		defer s.Advance(15 * time.Second) // lets the abandoned write end
		defer sabotage.SlowWrites(policy.Dir, func() time.Duration { return 15 * time.Second })()

		time.AfterFunc(5*time.Second, s.skipBackup)

		if ro, took := s.startRollout("1.1.0"); took > 10*time.Second || len(ro.Warnings) == 0 {
			s.t.Errorf("the rollout started after %v of simulated time, with the warnings %q", took, ro.Warnings)
		}
	})
}

// hangAll makes the handlers of the first accounts hang.
func (s *site) hangAll(count int) {
	for key := range count {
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
		s.hangAll(3)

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
		s.hangAll(400)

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

		s.hangAll(1)
		s.Advance(time.Until(first.Started.Add(time.Minute + 3*time.Second))) // the next one waits for the hung process

		time.AfterFunc(15*time.Second, func() { s.hung <- struct{}{} })

		b, err := s.admin().Backup(s.t.Context(), &bytes.Buffer{}, nil)
		if list := s.list(); err != nil || list[0].Unread != 1 || !b.Started.After(list[0].Started) {
			s.t.Errorf("backup = %+v, %v; want one after the newest of %+v", b, err, list)
		}
	})
}

// slowestPayment lets an account pay others, one each second, and returns the longest simulated time of a delivery.
func (s *site) slowestPayment(payer, first, end int) (slowest time.Duration) {
	s.t.Helper()

	for key := first; key < end; key++ {
		began := time.Now()
		s.change(payer, payer+1, change{Pay: []string{address(key)}})

		for range 600 {
			if got, _ := node.Call[view](s.t.Context(), s.nodes[0].Node, address(key), get{}); got.Balance > 0 {
				break
			}

			s.Advance(100 * time.Millisecond)
		}

		slowest = max(slowest, time.Since(began))
		s.Advance(time.Second)
	}

	return slowest
}

func TestHungReceiversDelayNoOtherMessage(t *testing.T) {
	simulate(t, node.BackupPolicy{Every: time.Minute}, func(s *site) {
		s.change(0, 90, change{Limit: 1})
		s.list()
		s.hangAll(3)
		s.change(3, 4, change{Pay: []string{address(0), address(1), address(2)}})

		if slowest := s.slowestPayment(3, 4, 90); slowest > 2*time.Second {
			s.t.Errorf("a message between healthy processes took %v of simulated time", slowest)
		}

		if got := s.status(); got.Failure != "" || got.Unread != 3 {
			s.t.Errorf("status = %+v, want a backup without the three", got)
		}
	})
}

func TestStalledDiskDelaysNoMessageForLong(t *testing.T) {
	policy := node.BackupPolicy{Every: time.Minute, Dir: t.TempDir()}

	simulate(t, policy, func(s *site) {
		s.change(0, 90, change{Limit: 1})
		s.list()

		defer s.Advance(15 * time.Second) // lets the abandoned writes end
		defer sabotage.SlowWrites(policy.Dir, func() time.Duration { return 15 * time.Second })()

		if slowest := s.slowestPayment(0, 1, 90); slowest > 8*time.Second {
			s.t.Errorf("a message took %v of simulated time", slowest)
		}

		wantText(s.t, s.status().Failure, "delayed messages")
	})
}

func TestScheduledBackupGivesWayToARollout(t *testing.T) {
	policy := node.BackupPolicy{Every: time.Minute, Dir: t.TempDir()}

	simulate(t, policy, func(s *site) {
		s.change(0, 5, change{Deposit: 100})

		first := s.list()[0]
		s.launch("1.1.0", 0)

		defer s.Advance(15 * time.Second) // lets the abandoned write end

		heal := sabotage.SlowWrites(policy.Dir, func() time.Duration { return 15 * time.Second })
		s.Advance(time.Until(first.Started.Add(time.Minute + 3*time.Second)))
		heal()

		began := time.Now()
		s.Rollout("1.1.0")

		if took := time.Since(began); took > 8*time.Second {
			s.t.Errorf("the rollout took %v of simulated time", took)
		}

		if list, status := s.list(), s.status(); len(list) != 2 || list[0].Rollout != 1 || status.Failure != "" {
			s.t.Errorf("backups = %+v, status = %+v; want the rollout's and no failure", list, status)
		}
	})
}
