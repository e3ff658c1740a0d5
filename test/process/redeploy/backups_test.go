//go:build e2e

package redeploy_test

import (
	"net/http"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Nodes that keep backups take one of the processes on nodes of the previous release, which are set to keep none. That
// release later starts on the data directories that hold it.
func TestRolloutFromReleasedNodesIsBackedUp(t *testing.T) {
	t.Parallel()

	d := deploy(t, previous.program(t, "1.0.0"), "--durability", "sync")
	ds := openCampaigns(d, 20, "USD")

	d.env = []string{"SEGUE_BACKUP_KEEP=5"}
	d.start(current.program(t, "1.0.1"), d.allocate(replicas))

	rollout := d.rollOut("1.0.1", admin.Completed)

	ds.donateUnrecorded()
	ds.restoreBefore(rollout, admin.TimersResume)

	d.stop(replicas)
	ds.donateUnrecorded()
	ds.restoreBefore(rollout, admin.TimersOriginal)
	ds.audit()

	old := previous.program(t, "1.0.1")

	d.killAndRestart([]string{old, old, old})
	ds.audit()
}

// donateUnrecorded makes a donation to each campaign in dollars. The audit fails until a restore discards them.
func (ds *donors) donateUnrecorded() {
	for _, c := range ds.dollars {
		url := "http://" + ds.gateways()[0] + "/v1/call/campaign/" + c.Key + "/donate"

		_, err := fleet.Post(ds.t.Context(), &http.Client{Timeout: fleettest.Timeout}, url, `{"id":99,"donor":"d","cents":1}`)
		fleettest.Must(ds.t, err)
	}
}

func (ds *donors) restoreBefore(rollout admin.Rollout, timers admin.RestoreTimers) {
	request := admin.KeptRestoreRequest{BeforeRollout: rollout.Revision, All: true, Timers: timers}

	r, err := ds.admin().RestoreKept(ds.t.Context(), request, nil)
	fleettest.Must(ds.t, err)

	if got := r.Partial.Replaced.Count; got != uint64(len(ds.dollars)) || r.Partial.Undo == "" {
		ds.t.Errorf("the restore reports %+v, want %d replaced campaigns and a backup to undo it", r.Partial, len(ds.dollars))
	}

	for _, c := range ds.dollars {
		if total, err := ds.load.Total(ds.t.Context(), c); err != nil || total.Donations != c.Acknowledged() {
			ds.t.Errorf("campaign %s has %+v, %v; want %d donations", c.Key, total, err, c.Acknowledged())
		}
	}
}
