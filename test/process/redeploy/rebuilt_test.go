//go:build e2e

package redeploy_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Under writes, an unprotected service of the previous release gets the defaults without a change of its version, and then another
// build of that version. Each has a rollout with a backup. The service then returns to each former build.
func TestBuildsOfOneVersionAreRolledOut(t *testing.T) {
	t.Parallel()

	rebuilt := t.TempDir()
	build := fleet.Build(fleettest.Root(t), rebuilt, testdata+"/configured")
	build.Args = slices.Insert(build.Args, 2, "-tags=rebuilt")
	fleettest.Run(t, build)

	old := previous.path(t, "configured")
	first, second := current.path(t, "configured"), filepath.Join(rebuilt, "configured")
	d := deploy(t, old)
	ds := openCampaigns(d, 100, "EUR")

	stop := ds.write()
	defer stop()

	d.flags, d.env = []string{"--rollout-stage-time", "2s", "--rollout-bake", "1s", "--rollout-gates", "errors"}, []string{"SEGUE_VOLATILE=false"}
	releases := []string{"1.0.1"}

	for i, program := range []string{first, second} {
		d.replace(program, replicas, ds.awaitDollars)

		c := d.pods()[0].Admin

		list, err := c.Rollouts(t.Context())
		if err != nil || len(list) != i+1 || list[0].Phase != admin.Completed || list[0].From != releases[i] || slices.Contains(releases, list[0].To) {
			t.Fatalf("after the releases %q, the rollouts are %+v, %v", releases, list, err)
		}

		releases = append(releases, list[0].To)

		kept, err := c.Backups(t.Context())
		if err != nil || len(kept.Backups) != i+1 {
			t.Fatalf("the backups are %+v, %v", kept, err)
		}
	}

	d.replace(first, replicas, ds.awaitDollars)

	if s := d.status(); len(s.Releases) != 1 || s.Releases[0].Release != releases[1] {
		t.Errorf("the releases are %+v, want only %s", s.Releases, releases[1])
	}

	d.flags, d.env = nil, nil
	d.replace(old, replicas, ds.awaitDollars)
	stop()
	ds.audit()
}
