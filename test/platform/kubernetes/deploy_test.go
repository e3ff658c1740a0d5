//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// forEachSurge runs a test on an installation that replaces all pods at once, and on one that replaces one at a time.
func forEachSurge(t *testing.T, test func(*testing.T, *installation)) {
	t.Helper()

	for name, surge := range map[string]string{"all": "100%", "one": "1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, install(t, "--set", "maxSurge="+surge))
		})
	}
}

func TestGoodDeploy(t *testing.T) {
	t.Parallel()

	forEachSurge(t, func(t *testing.T, i *installation) {
		t.Helper()

		tr := i.write()

		i.upgrade(second, "--wait", "--timeout", patience.String())
		i.awaitSettled(second)
		fleettest.Must(t, i.rolloutIs(second, admin.Completed))
		tr.verifyFlawless()
	})
}

func TestRolloutRestart(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.write()
	before := i.pods()

	i.kubectl("rollout", "restart", "deployment/"+app)
	i.kubectl("rollout", "status", "deployment/"+app, "--timeout", patience.String())
	i.awaitSettled(first)

	for _, old := range before {
		if left := where(i.pods(), func(p pod) bool { return p.name() == old.name() }); len(left) > 0 {
			t.Errorf("%v was not replaced", left)
		}
	}

	fleettest.Must(t, i.rolloutIs(first, admin.Completed))
	tr.verifyFlawless()
}

// Three bad releases and a good one are deployed in turn. Each update begins while the one before it is stuck.
func TestBadReleases(t *testing.T) {
	t.Parallel()

	forEachSurge(t, func(t *testing.T, i *installation) {
		t.Helper()

		tr := i.openCampaigns(func(err error) { t.Error(err) })
		tr.pause = time.Second // the gates need some calls of each handler in every stage
		tr.start()

		rolledBack := func(release string) error { return i.rolloutIs(release, admin.RolledBack) }

		i.deployBad(erring, rolledBack)

		if tr.Stats().Rejected == 0 {
			t.Errorf("%s was rolled back without having failed a write", erring)
		}

		i.deployBad(crashing, rolledBack)
		i.deployBad(incompatible, i.foundIncompatible)

		rejected, began := tr.Stats().Rejected, time.Now()

		i.upgrade(fixed)
		i.awaitSettled(fixed)
		fleettest.Must(t, i.rolloutIs(fixed, admin.Completed))
		tr.verify()
		tr.requireNoFailureSince(began)

		if n := tr.Stats().Rejected - rejected; n > 0 {
			t.Errorf("a handler failed %d writes during the rollout of %s", n, fixed)
		}
	})
}

// deployBad deploys a release, and waits for the verdict and until the first release has all the state again.
func (i *installation) deployBad(release string, verdict func(release string) error) {
	i.t.Helper()
	i.upgrade(release)

	i.await(release+" is rejected", func() error {
		if ready := where(i.pods(), func(p pod) bool { return p.ready() && p.release() != first }); len(ready) > 0 {
			i.t.Errorf("pods of a bad release are ready: %v", ready)
		}

		if err := verdict(release); err != nil {
			return err
		}

		s, err := i.status()

		return errors.Join(err, ownsAll(s, first))
	})
}

func (i *installation) foundIncompatible(release string) error {
	pods := where(i.pods(), func(p pod) bool { return p.release() == release })
	if len(pods) == 0 {
		return errors.New("it has no pods")
	}

	for _, p := range pods {
		if !strings.Contains(p.ops("/metrics"), "\nsegue_release_incompatible 1\n") {
			return fmt.Errorf("%v reports %s", p, p.ops("/readyz?verbose"))
		}
	}

	return nil
}

// The serving pods are deleted beside a rejected release, and then all pods are. Either way, the rejected ones may run first.
func TestPodsDeletedBesideARejectedRelease(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.openCampaigns(func(err error) { t.Error(err) })
	tr.pause = time.Second // the gates need some calls of each handler in every stage
	tr.start()

	i.deployBad(erring, func(release string) error { return i.rolloutIs(release, admin.RolledBack) })

	for _, doomed := range []func(pod) bool{func(p pod) bool { return p.release() == first }, func(pod) bool { return true }} {
		rejected, old := tr.Stats().Rejected, where(i.pods(), doomed)

		i.delete(old)
		i.deployBad(erring, func(string) error { return i.replaced(old) }) // the upgrade changes nothing

		if n := tr.Stats().Rejected - rejected; n > 0 {
			t.Errorf("the rejected release has answered %d writes", n)
		}
	}

	tr.verify()
}

// All pods are deleted just before a deploy on top of a failed one. Kubernetes then removes their unready replacements, so the
// terminating pods are the only reference for the new release.
func TestDeployOnTopOfAFailedOne(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.openCampaigns(func(err error) { t.Error(err) })
	tr.pause = time.Second
	tr.start()

	i.deployBad(erring, func(release string) error { return i.rolloutIs(release, admin.RolledBack) })
	i.delete(i.pods())
	i.upgrade(miscounting)
	i.awaitFailure(exitRejected, `rejected: .*release 1\.3\.1.*answers`)

	i.upgrade(fixed)
	i.awaitSettled(fixed)
	fleettest.Must(t, i.rolloutIs(fixed, admin.Completed))
	tr.verify()
}

func (i *installation) delete(pods []pod) {
	i.t.Helper()

	args := []string{"delete", "pods", "--wait=false"}
	for _, p := range pods {
		args = append(args, p.name())
	}

	i.kubectl(args...)
}
