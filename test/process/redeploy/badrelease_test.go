//go:build e2e

package redeploy_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

var badRollouts = flag.Int("rollouts", 3, "number of bad releases to deploy on each store")

// Releases that fail in the middle of a write are deployed under writes to every process. The default
// gates must roll each back.
func TestBadReleasesLoseNoWrite(t *testing.T) {
	t.Parallel()

	t.Run("no store", func(t *testing.T) {
		t.Parallel()
		deployBadReleases(t, storage{})
	})
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		deployBadReleases(t, embedded())
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		deployBadReleases(t, postgres(pgtest.Start(t).DSN))
	})
}

func deployBadReleases(t *testing.T, s storage) {
	t.Helper()

	const campaigns = 48

	d := deploy(t, flawed(t, "1.0.0", "none"), s.flags...)
	ds := openCampaigns(d, campaigns, "USD")

	// A hang shows only when its callers give up.
	impatient := workload.New(workload.Config{
		Gateways: d.gateways, Retry: func(*workload.CallError) bool { return false },
		Timeout: fleettest.Timeout, ServerTimeout: 2 * time.Second, OnFailure: func(err error) { t.Error(err) },
	})
	defer impatient.Close()

	stop := impatient.Start(t.Context(), workload.Traffic{
		Writers: workload.RoundRobin(ds.dollars, campaigns), Pause: 500 * time.Millisecond,
		Tolerate: func(*workload.Campaign, error) bool { return true },
	})
	defer stop()

	flaws := []string{"panics", "hangs", "exits"}

	for i := range *badRollouts {
		d.rejectRelease(fmt.Sprintf("1.%d.0", i+1), flaws[i%len(flaws)])
		ds.awaitDollars()
		d.status()
	}

	stop()
	t.Log(impatient.Stats())
	ds.audit()
}

// flawed returns the path of a release with a flaw.
func flawed(t *testing.T, release, flaw string) string {
	t.Helper()

	link := filepath.Join(t.TempDir(), release+"_"+flaw)
	fleettest.Must(t, os.Symlink(current.path(t, "flawed"), link))

	return link
}

// rejectRelease keeps two pods of a release running until it has been rolled back, and then removes them.
func (d *deployment) rejectRelease(release, flaw string) {
	program := flawed(d.t, release, flaw)
	pods := d.allocate(2)

	for _, p := range pods {
		p.flags = slices.Concat(d.flags, []string{
			"--join", d.pods()[0].Addrs.Gossip, "--auto-rollout", "--rollout-stages", "30,100", "--call-timeout", "5s",
		})
		p.run(d.t, program)
	}

	fleettest.Eventually(d.t, fmt.Sprintf("%s, which %s, is rolled back", release, flaw), func() error {
		for _, p := range pods {
			if !p.Running() {
				p.run(d.t, program)
			}
		}

		ro, err := d.admin().Rollout(d.t.Context(), 0)
		if err != nil || ro.To != release || ro.Phase != admin.RolledBack {
			return errors.Join(fmt.Errorf("the rollout to %s is %s: %s", ro.To, ro.Phase, ro.Message), err)
		}

		d.t.Logf("%s %s: %s", release, flaw, ro.Message)

		return nil
	})

	for _, p := range pods {
		p.Signal(syscall.SIGTERM) // it may have exited again
	}

	// A node that has left still waits for its hung handlers, until the orchestrator kills it.
	for _, p := range pods {
		fleettest.Eventually(d.t, p.Name+" has left", func() error {
			if _, err := p.Admin.Status(d.t.Context()); err == nil {
				return errors.New("it still serves")
			}

			return nil
		})
		p.Kill()
	}
}
