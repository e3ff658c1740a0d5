//go:build scenarios

package service_test

import (
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
)

// The older release can read no message or reply of the newer one.
func TestRestoreReportsEveryUnreadablePart(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, place{form: inBackup}, false)
		w.fill(w.start(newer))
		w.enter()

		withMessages := len(w.wallets) - perShard // the others have only a state

		for release, want := range map[string]int{newer: 0, older: withMessages} {
			w.replaceCluster(release)

			r, err := w.restore(admin.RestoreOptions{DryRun: true, ParkUnreadable: true})
			if err != nil || r.UnreadableMessages != uint64(want) || (r.UnreadableMessage == "") != (want == 0) {
				t.Errorf("restore into %s = %+v, %v; want %d processes with unreadable messages", release, r, err, want)
			}
		}
	})
}
