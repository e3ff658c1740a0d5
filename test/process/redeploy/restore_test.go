//go:build e2e

package redeploy_test

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
)

// An unmirrored node is killed. Exactly its campaigns return from a backup, while the others take writes.
func TestLostProcessesAreRestored(t *testing.T) {
	t.Parallel()

	ds := openCampaigns(deploy(t, current.program(t, "1.0.0")), 120, "USD")

	var file bytes.Buffer
	if _, err := ds.admin().Backup(t.Context(), &file, nil); err != nil {
		t.Fatal(err)
	}

	for _, c := range ds.dollars {
		fleettest.Must(t, ds.load.Donate(t.Context(), c))
	}

	lost, others := ds.killOne()
	ds.dollars = others

	stop := ds.write()
	defer stop()

	if b, err := ds.admin().Backup(t.Context(), io.Discard, nil); err != nil || b.Processes != uint64(len(others)) || len(b.Losses) == 0 {
		t.Fatalf("backup after the loss = %+v, %v; want %d processes and the losses", b, err, len(others))
	}

	ds.awaitDollars()

	o := admin.RestoreOptions{Select: &admin.RestoreSelection{Only: admin.RestoreLost}}

	r, err := ds.admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), o, nil)
	fleettest.Must(t, err)

	var want []string

	for _, c := range lost {
		want = append(want, "campaign/"+c.Key)
		c.Rewind(1)
	}

	slices.Sort(want)
	if !slices.Equal(r.Partial.Recreated.Processes, want) || r.Partial.Replaced.Count != 0 {
		t.Errorf("restore = %+v, want %q recreated", r.Partial, want)
	}

	ds.awaitDollars()
	stop()
	ds.audit()
}

// killOne sends SIGKILL to the oldest pod, and divides the campaigns by whether they answer once its
// shards have new owners.
func (ds *donors) killOne() (lost, others []*workload.Campaign) {
	ds.mu.Lock()
	victim := ds.serving[0]
	ds.serving = ds.serving[1:]
	ds.mu.Unlock()

	victim.Kill()

	for _, c := range ds.dollars {
		fleettest.Eventually(ds.t, c.Key+" answers or is lost", func() error {
			_, err := ds.load.Total(ds.t.Context(), c)

			switch {
			case err == nil:
				others = append(others, c)
			case workload.Missing(err):
				lost = append(lost, c)
			default:
				return err
			}

			return nil
		})
	}

	if len(lost) == 0 || len(others) == 0 {
		ds.t.Fatalf("%d campaigns were lost and %d were not, want some of each", len(lost), len(others))
	}

	return lost, others
}

// Either version restores processes that the other one owns.
func TestReleasedNodeTakesPartInAPartialRestore(t *testing.T) {
	t.Parallel()

	old, next := previous.program(t, "1.0.0"), current.program(t, "1.0.0")

	for _, programs := range [][2]string{{old, next}, {next, old}} {
		ds := openCampaigns(deploy(t, programs[0]), 20, "USD")
		ds.start(programs[1], ds.allocate(1))

		var file bytes.Buffer

		_, err := ds.admin().Backup(t.Context(), &file, nil)
		fleettest.Must(t, err)

		ds.donateUnrecorded()

		o := admin.RestoreOptions{Select: &admin.RestoreSelection{Kinds: []string{"campaign"}}}

		r, err := ds.admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), o, nil)
		fleettest.Must(t, err)

		if got := r.Partial.Replaced.Count; got != uint64(len(ds.dollars)) {
			t.Errorf("%d campaigns were replaced, want %d", got, len(ds.dollars))
		}

		ds.audit()
		fleettest.Must(t, fleet.Kill(ds.pods()...))
	}
}
