//go:build kubernetes && linux

package kubernetes_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

const (
	accountCount = 600
	voucherEvery = 20 // each twentieth account deposits a voucher
)

// An account is the state of the service's kind of that name.
type account struct{ Balance, Limit int64 }

// A release passes its rollout and then damages some accounts. Its backup outlasts the pods that took it, and their volumes.
func TestDamageIsUndoneAfterTheFix(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.write()

	var damaged []string

	for n := range accountCount {
		tr.callAccount(n, "deposit", `{"Cents": 100, "Limit": 5000}`)
	}

	i.deployGood(damaging)

	for n := range accountCount {
		voucher := n%voucherEvery == 0
		if voucher {
			damaged = append(damaged, fmt.Sprint("account/", n))
		}

		tr.callAccount(n, "deposit", fmt.Sprintf(`{"Cents": 20, "Voucher": %t}`, voucher))
	}

	i.deployGood(fixed)
	slices.Sort(damaged)

	// The operator runs three commands.
	rollout := i.rolloutWithBackup(damaging)
	i.requireDamage(rollout, damaged)

	restored := segueJSON[admin.Restore](i, "restore", "--before-rollout", rollout, "--changed", "account.Limit").Partial
	if restored == nil || !slices.Equal(restored.Replaced.Processes, damaged) || restored.Undo == "" {
		t.Errorf("the restore reports %+v, want a backup to undo it and the replacement of %v", restored, damaged)
	}

	for n := range accountCount {
		got, want := account{}, account{Balance: 120, Limit: 5000}
		if n%voucherEvery == 0 {
			want.Balance = 100 // a restore replaces the whole state
		}

		fleettest.Must(t, json.Unmarshal(tr.callAccount(n, "statement", "{}"), &got)) //nolint:musttag // the service uses the field names

		if got != want {
			t.Errorf("account %d is %+v, want %+v", n, got, want)
		}
	}

	tr.verifyFlawless()
}

// deployGood deploys a release, and waits until its rollout has completed and all former pods are gone.
func (i *installation) deployGood(release string) {
	i.t.Helper()
	i.upgrade(release)
	i.awaitSettled(release)
	fleettest.Must(i.t, i.rolloutIs(release, admin.Completed))
}

// callAccount calls an account once, and returns the reply.
func (tr *traffic) callAccount(n int, message, body string) []byte {
	t := tr.i.t
	t.Helper()

	r, err := fleet.Post(t.Context(), podClient, fmt.Sprintf("http://%s/v1/call/account/%d/%s", tr.addr, n, message), body,
		"Content-Type", "application/json", "Authorization", "Bearer "+tr.token)
	fleettest.Must(t, err)

	return r.Body
}

// segueJSON runs the CLI in a ready pod, and decodes its output.
func segueJSON[T any](i *installation, args ...string) (result T) {
	i.t.Helper()
	fleettest.Must(i.t, json.Unmarshal([]byte(i.segue(append(args, "-o", "json")...)), &result))

	return result
}

// rolloutWithBackup returns the number of the rollout to a release, from the list of backups.
func (i *installation) rolloutWithBackup(release string) string {
	i.t.Helper()

	list := segueJSON[admin.KeptBackups](i, "backups").Backups
	i.logf("the backups are %+v", list)

	n := slices.IndexFunc(list, func(b admin.KeptBackup) bool { return releasename.Version(b.To) == release })
	if n < 0 {
		i.t.Fatalf("no backup is from before %s", release)
	}

	return fmt.Sprint(uint64(list[n].Rollout))
}

// requireDamage requires that the comparison with a rollout's backup shows a changed limit in exactly the given accounts.
func (i *installation) requireDamage(rollout string, want []string) {
	i.t.Helper()

	var found []string

	diff := segueJSON[admin.Diff](i, "backups", "diff", "--before-rollout", rollout)
	for _, p := range diff.Processes {
		if slices.ContainsFunc(p.Changes, func(c admin.StateChange) bool { return c.Path == ".Limit" }) {
			found = append(found, p.Process)
		}
	}

	counted := slices.ContainsFunc(diff.Fields, func(f admin.FieldDiff) bool {
		return f.Field == "account.Limit" && f.Processes == uint64(len(want))
	})
	if !counted || !slices.Equal(found, want) {
		i.t.Errorf("the fields %+v differ, and the limit in %v; want it in %v", diff.Fields, found, want)
	}
}

// The settings put scheduled backups on a volume that all pods share.
func TestScheduledBackupsOnAVolume(t *testing.T) {
	t.Parallel()

	p, i := newPool(t, 1), newInstallation(t)
	i.create(i.path("persistentvolumeclaims"), "metadata: {name: backups}\nspec: {storageClassName: "+i.provideVolumes(p, 1)+
		", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}")
	i.createSecret()
	i.helmInstall(append(p.flags(),
		"--set", "settings.backup-dir=/backups,settings.backup-every=1m,settings.backup-keep={3,1d}",
		"--set", "volumes[0].name=backups,volumes[0].persistentVolumeClaim.claimName=backups",
		"--set", "volumeMounts[0].name=backups,volumeMounts[0].mountPath=/backups")...)
	i.awaitSettled(first)

	i.await("the volume has a scheduled backup", func() error {
		kept := segueJSON[admin.KeptBackups](i, "backups")
		if len(kept.Backups) == 0 || kept.Backups[0].Reason != admin.Scheduled {
			return fmt.Errorf("the backups are %+v, and their status is %+v", kept.Backups, kept.Status)
		}

		pattern := filepath.Join(p.machines[0].dir(), "volumes", "*", "*", "*"+kept.Backups[0].ID+"*")
		if files, _ := filepath.Glob(pattern); len(files) != 1 {
			return fmt.Errorf("%s matches %v, want one file", pattern, files)
		}

		return nil
	})
}
