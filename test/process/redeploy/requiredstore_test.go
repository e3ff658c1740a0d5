//go:build e2e

package redeploy_test

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

// A service that was given a database, but never opened it, keeps every write on its way there. No data directory outlives its node.
func TestIgnoredDatabaseIsAdopted(t *testing.T) {
	t.Parallel()

	old := previous.program(t, "1.0.0")
	unfixed, fixed := current.program(t, "1.0.0"), current.path(t, "configured")
	dsn := pgtest.Start(t).DSN
	d := deploy(t, old, "--production", "--checkpoint=false", "--durability=async", "--passivate-after=1s",
		"--rollout-stages=50,100", "--rollout-bake=1s", "--rollout-gates=answers,errors")
	revise := func(revision, stageTime string) {
		d.env = []string{
			"DATABASE_URL=" + dsn, "SEGUE_REQUIRE_SHARED_STORE=true", "SEGUE_CONFIG_REVISION=" + revision, "SEGUE_ROLLOUT_STAGE_TIME=" + stageTime,
		}
	}

	ds := openCampaigns(d, 100, "USD")
	ds.dollars = ds.dollars[:20] // the others turn passive

	stop := ds.write()
	defer stop()

	for _, p := range d.pods() {
		d.awaitOps(p, "/metrics", `(?m)^segue_passive_processes\S* [1-9]`)
	}

	revise("unfixed", "1s")

	refused := d.allocate(replicas)
	d.launch(unfixed, refused)

	for _, p := range refused {
		d.awaitOps(p, "/readyz", `(?s)joined ok.*compatible failed: a shared store is required.*leased ok`)
	}

	revise("undone", "1h")

	undone := d.allocate(replicas)
	d.launch(fixed, undone)
	d.awaitGating("1.0.1")
	ds.awaitDollars()
	fleettest.Must(t, fleet.Stop(fleettest.Context(t, fleettest.Timeout), append(undone, refused...)...))
	ds.awaitDollars()

	revise("fixed", "1s")
	d.replace(fixed, replicas, ds.awaitDollars)
	stop()

	d.stop(replicas)
	d.start(fixed, d.allocate(replicas))
	ds.audit()
	d.status()
}

// All nodes are lost, and a release that ignores the database forms a cluster with one that has it. Unless the latter
// gets all shards, the database must be refused.
func TestMixedFormationKeepsTheDatabase(t *testing.T) {
	t.Parallel()

	old, fixed := previous.program(t, "1.0.0"), current.path(t, "configured")
	d := &deployment{t: t, fleet: fleettest.New(t), flags: []string{"--durability=sync"}, env: []string{"DATABASE_URL=" + pgtest.Start(t).DSN}}
	d.start(fixed, d.allocate(replicas))

	ds := openCampaigns(d, 100, "USD")
	stop := ds.write()
	defer stop()

	ds.awaitDollars()
	stop()
	fleettest.Must(t, fleet.Kill(d.pods()...))

	d.serving = nil
	mixed := d.allocate(replicas)
	d.configure(mixed)

	for i, program := range []string{old, old, fixed} {
		mixed[i].run(t, program)
	}

	fleettest.Eventually(t, "the database is refused, or serves all shards", func() error {
		r, _ := fleet.Get(t.Context(), http.DefaultClient, "http://"+mixed[2].Addrs.Ops+"/readyz")
		members, err := mixed[2].Admin.Members(t.Context())

		if strings.Contains(string(r.Body), "would overwrite") ||
			slices.ContainsFunc(members, func(m admin.Member) bool { return m.Shards == 16 && strings.HasPrefix(m.Release, "1.0.1") }) {
			t.Logf("readiness: %s", r.Body)

			return nil
		}

		return errors.Join(err, fmt.Errorf("readiness: %s", r.Body))
	})
	fleettest.Must(t, fleet.Kill(mixed...))

	d.start(fixed, d.allocate(replicas))
	ds.audit()
}

// awaitOps waits until a pod's response on its ops port matches a pattern.
func (d *deployment) awaitOps(p *pod, path, pattern string) {
	fleettest.Eventually(d.t, p.Name+" answers with "+pattern, func() error {
		r, err := fleet.Get(d.t.Context(), http.DefaultClient, "http://"+p.Addrs.Ops+path)
		if !regexp.MustCompile(pattern).Match(r.Body) {
			return errors.Join(err, fmt.Errorf("got %.500s", r.Body))
		}

		return nil
	})
}

// awaitGating waits until a rollout to a version has moved the shards of a stage.
func (d *deployment) awaitGating(version string) {
	fleettest.Eventually(d.t, version+" is on trial", func() error {
		if ro := d.status().Rollout; ro == nil || !strings.HasPrefix(ro.To, version) || ro.Phase != admin.Gating {
			return fmt.Errorf("the latest rollout is %+v", ro)
		}

		return nil
	})
}
