//go:build scenarios

package archive_test

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
)

var (
	on        = node.BackupPolicy{Keep: 2}
	beforeBad = admin.BackupRef{BeforeRollout: 1}
	opened    = view{Balance: 100, Limit: 50, PIN: "old-secret"}
)

// damage opens 20 accounts, and deploys a release after which 0 to 2 have a wrong limit, 3 has another PIN, 4 has ended, 5 to 14 have
// a deposit, and 20 is new. It then replaces all nodes again.
func damage(s *site) {
	s.change(0, 20, change{Deposit: opened.Balance, Limit: opened.Limit, PIN: opened.PIN})
	s.deploy("1.1.0")

	s.change(0, 3, change{Limit: -1})
	s.change(3, 4, change{PIN: "new-secret"})
	s.change(4, 5, change{End: true})
	s.change(5, 15, change{Deposit: 1})
	s.change(20, 21, change{Deposit: 7})
	s.deploy("1.1.1")
}

func TestDiffShowsTheDamage(t *testing.T) {
	simulate(t, on, func(s *site) {
		damage(s)

		d, err := s.admin().DiffBackup(s.t.Context(), admin.DiffRequest{BackupRef: beforeBad}, nil)
		must(s.t, err)

		if got, want := [...]uint64{d.Changed, d.Created, d.Ended, d.Unchanged, d.Unknown}, [...]uint64{14, 1, 1, 5, 0}; got != want {
			s.t.Errorf("changed, created, ended, unchanged and unknown = %d, want %d", got, want)
		}

		want := []admin.FieldDiff{ // the renamed field differs only where its value does
			{Field: "account.Balance", Processes: 10, Example: "account/10", Before: "100", After: "101"},
			{Field: "account.Limit", Processes: 3, Example: "account/0", Before: "50", After: "-1"},
			{Field: "account.PIN", Processes: 1, Example: "account/3", Before: `"(masked .PIN)"`, After: `"(masked .PIN)"`},
		}
		if !reflect.DeepEqual(d.Fields, want) {
			s.t.Errorf("fields = %+v, want %+v", d.Fields, want)
		}

		saved, err := s.admin().SavedProcess(s.t.Context(), admin.SavedProcessRequest{BackupRef: beforeBad, Process: address(0)})
		if want := `{"Balance":100,"Limit":50,"PIN":"(masked .PIN)"}`; err != nil || string(saved.State) != want || saved.SchemaVersion != 1 {
			s.t.Errorf("saved = %+v, %v; want %s from version 1", saved, err, want)
		}

		if all, _ := json.Marshal(d); strings.Contains(string(all), "secret") {
			s.t.Errorf("the comparison reveals a masked field: %s", all)
		}

		d, err = s.admin().DiffBackup(s.t.Context(), admin.DiffRequest{BackupRef: beforeBad, Changed: []string{"account.Limit"}}, nil)
		if err != nil || len(d.Processes) != 3 {
			s.t.Errorf("processes with another limit = %+v, %v; want three", d.Processes, err)
		}

		_, err = s.admin().SavedProcess(s.t.Context(), admin.SavedProcessRequest{BackupRef: beforeBad, Process: address(20)})
		wantError(s.t, err, segue.ErrNotFound, "has no process")
	})
}

func TestRestoreOfAChangedFieldKeepsOtherWrites(t *testing.T) {
	simulate(t, on, func(s *site) {
		damage(s)

		r := s.restore(admin.KeptRestoreRequest{BackupRef: beforeBad, Changed: []string{"account.Limit"}})
		if r.Replaced.Count != 3 || r.Reverted.Count != 3 {
			s.t.Errorf("restore = %+v, want three processes replaced", r)
		}

		s.want(0, 3, opened)
		s.want(5, 15, view{101, 50, opened.PIN})

		s.change(5, 6, change{Deposit: 1})
		s.change(21, 22, change{Deposit: 1})
		s.restore(admin.KeptRestoreRequest{Backup: r.Undo, All: true, RemoveCreated: true})

		s.want(0, 3, view{100, -1, opened.PIN})
		s.want(5, 6, view{102, 50, opened.PIN}) // the undo touches only the selection of the restore
		s.want(21, 22, view{Balance: 1})
	})
}

func TestRestoreOfEverythingCanBeUndone(t *testing.T) {
	simulate(t, on, func(s *site) {
		damage(s)

		request := admin.KeptRestoreRequest{BackupRef: beforeBad, All: true, RemoveCreated: true, DryRun: true}

		r := s.restore(request)
		if got, want := [...]uint64{r.Replaced.Count, r.Reverted.Count, r.Recreated.Count, r.Removed.Count}, [...]uint64{19, 14, 1, 1}; got != want {
			s.t.Errorf("replaced, reverted, recreated and removed = %d, want %d", got, want)
		}

		if list := s.list(); len(list) != 2 {
			s.t.Errorf("backups after a dry run = %+v, want those of the two rollouts", list)
		}

		s.want(20, 21, view{Balance: 7})

		request.DryRun = false
		r = s.restore(request)

		s.want(0, 20, opened)
		s.want(20, 21, view{})

		s.restore(admin.KeptRestoreRequest{Backup: r.Undo, All: true, RemoveCreated: true})

		s.want(0, 3, view{100, -1, opened.PIN})
		s.want(4, 5, view{})
		s.want(5, 15, view{101, 50, opened.PIN})
		s.want(20, 21, view{Balance: 7})
	})
}

func TestUndoLeavesUntouchedProcessesAlone(t *testing.T) {
	simulate(t, node.BackupPolicy{Keep: 1}, func(s *site) { // even this count keeps the backup from before the bad release
		damage(s)

		for _, request := range []admin.KeptRestoreRequest{{Kinds: []string{"account"}}, {Only: admin.RestoreMissing}} {
			request.BackupRef = beforeBad
			r := s.restore(request)
			s.want(4, 5, opened)

			s.change(20, 22, change{Limit: 9})
			s.restore(admin.KeptRestoreRequest{Backup: r.Undo, All: true, RemoveCreated: true})

			s.want(0, 3, view{100, -1, opened.PIN})
			s.want(4, 5, view{})
			s.want(20, 21, view{Balance: 7, Limit: 9})
			s.want(21, 22, view{Limit: 9})
		}
	})
}

// interrupt kills the node of a restore once that has started one of the accounts before end, whose limit is then 1.
func (s *site) interrupt(r admin.KeptRestoreRequest, end int) {
	memnet.Of(s.Cluster).Delay(func(_, _ netip.Addr) time.Duration { return 10 * time.Millisecond })

	victim := s.nodes[2]
	go victim.Admin().RestoreKept(s.t.Context(), r, nil)

	for key := range 60_000 {
		if v, err := s.peek(key % end); err == nil && v.Limit == 1 {
			s.Kill(victim)
			s.Advance(time.Minute)

			return
		}
	}

	s.t.Fatal("the restore has started no process")
}

func TestInterruptedRestoreIsResumedAndUndone(t *testing.T) {
	simulate(t, node.BackupPolicy{Dir: t.TempDir()}, func(s *site) {
		s.change(0, 300, change{Limit: 1})
		s.deploy("1.1.0")
		s.change(0, 300, change{Limit: 2})
		s.list()

		request := admin.KeptRestoreRequest{BackupRef: beforeBad, Changed: []string{"account.Limit"}}
		s.interrupt(request, 300)

		r := s.restore(request)
		s.want(0, 300, view{Limit: 1})

		s.restore(admin.KeptRestoreRequest{Backup: r.Undo, All: true, RemoveCreated: true})
		s.want(0, 300, view{Limit: 2})
	})
}

func TestBadRestoresChangeNothing(t *testing.T) {
	simulate(t, on, func(s *site) {
		damage(s)

		for text, r := range map[string]admin.KeptRestoreRequest{
			"name either a backup":       {All: true},
			"from before rollout 9":      {BackupRef: admin.BackupRef{BeforeRollout: 9}, All: true},
			`backup "../raft.db"`:        {BackupRef: admin.BackupRef{Backup: "../raft.db"}, All: true},
			"the selection is empty":     {BackupRef: beforeBad, RemoveCreated: true},
			"select either all":          {BackupRef: beforeBad, All: true, Kinds: []string{"account"}},
			"cannot remove any":          {BackupRef: beforeBad, Only: admin.RestoreMissing, RemoveCreated: true},
			"no process differs":         {BackupRef: beforeBad, Changed: []string{"account.Lim"}},
			`matches ["account/absent"]`: {BackupRef: beforeBad, Keys: []string{address(0), "account/absent"}, RemoveCreated: true},
		} {
			if _, err := s.admin().RestoreKept(s.t.Context(), r, nil); err == nil || !strings.Contains(err.Error(), text) {
				s.t.Errorf("restore %+v = %v, want an error with %q", r, err, text)
			}
		}

		s.want(0, 3, view{100, -1, opened.PIN})

		if list := s.list(); len(list) != 2 {
			s.t.Errorf("backups = %+v, want those of the two rollouts", list)
		}
	})
}

func TestWithoutBackupsNothingCanBeUndone(t *testing.T) {
	simulate(t, node.BackupPolicy{Keep: 2, Off: true}, func(s *site) {
		damage(s)

		_, err := s.admin().RestoreKept(s.t.Context(), admin.KeptRestoreRequest{BackupRef: beforeBad, All: true}, nil)
		wantError(s.t, err, segue.ErrRefused, "no running node has a backup")

		if files, status := s.files(s.nodes...), s.status(); len(files) > 0 || status != nil {
			s.t.Errorf("files = %q, status = %+v; want neither", files, status)
		}
	})
}
