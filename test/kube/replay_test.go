//go:build container

package kube_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/fleet/workload"
	"github.com/segue-cluster/segue/internal/releasename"
)

const (
	first        = "1.0.0"
	erring       = "1.1.0"
	crashing     = "1.2.0"
	incompatible = "1.3.0"
	good         = "1.4.0"
)

// Three bad releases and a good one are deployed in turn, under writes. The test only ever
// changes the image: each update begins while the one before it is stuck.
func TestRollingUpdates(t *testing.T) {
	t.Parallel()

	repository := fmt.Sprintf("segue-replay-%d", os.Getpid())
	objects := render(t, false)
	spec := objects[slices.IndexFunc(objects, func(o object) bool { return o.Kind == "Deployment" })].Spec.Template.Spec

	buildImages(t, repository, spec, map[string]string{first: "", erring: "errors", crashing: "crash", incompatible: "incompatible", good: ""})

	for name, surge := range map[string]string{"all": "100%", "one": "1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			d := install(t, repository+"-"+name, first, "image.repository="+repository, "maxSurge="+surge,
				"settings.shards=32", "settings.rollout-stage-time=5s", "settings.rollout-bake=3s")
			eventually(t, first+" is installed", func() error { return d.runsOnly(first) })

			w, stop := d.write()

			d.reject(erring, d.rolledBack)

			if w.Stats().Rejected == 0 {
				t.Errorf("%s was rolled back without having failed a write", erring)
			}

			d.reject(crashing, d.rolledBack)
			d.reject(incompatible, d.foundIncompatible)

			rejected := w.Stats().Rejected

			d.apply(true, good)
			eventually(t, good+" has replaced all pods", func() error { return d.runsOnly(good) })
			eventually(t, "its rollout is complete", func() error { return d.ended(good, admin.Completed) })
			stop()
			fleettest.Must(t, w.Check(t.Context()))
			t.Log(w.Stats())

			if n := w.Stats().Rejected - rejected; n > 0 {
				t.Errorf("%d writes failed during the rollout of %s", n, good)
			}

			d.audit()
		})
	}
}

// write opens campaigns and donates through the client Service until stop is called. Each write is
// repeated until its outcome is known, and may fail only in a handler.
func (d *deployment) write() (w *workload.Workload, stop func()) {
	w = workload.New(workload.Config{
		Gateways:       d.gateways,
		Token:          gatewayToken,
		Retry:          func(*workload.CallError) bool { return true },
		Timeout:        patience,
		AttemptTimeout: 30 * time.Second,
		OnFailure:      func(err error) { d.t.Error(err) },
	})
	d.t.Cleanup(w.Close)

	campaigns := workload.Campaigns(300)
	fleettest.Must(d.t, w.Open(d.t.Context(), campaigns))

	stop = w.Start(d.t.Context(), workload.Traffic{
		Writers:  workload.RoundRobin(campaigns, len(campaigns)),
		Pause:    1500 * time.Millisecond,
		Tolerate: func(_ *workload.Campaign, err error) bool { return workload.Rejected(err) },
	})
	d.t.Cleanup(stop)

	eventually(d.t, "the writes have begun", func() error {
		if n := w.Stats().Acknowledged; n < 2*int64(len(campaigns)) {
			return fmt.Errorf("%d are acknowledged", n)
		}

		return nil
	})

	return w, stop
}

// reject deploys a bad release and waits until the first one has all the state again.
func (d *deployment) reject(release string, verdict func(release string) error) {
	d.apply(true, release)

	eventually(d.t, release+" is rejected", func() error {
		if len(d.pods(func(p *pod) bool { return p.release() == release && p.everReady.Load() })) > 0 {
			d.t.Errorf("a pod of %s became ready", release)
		}

		return errors.Join(verdict(release), d.owns(first))
	})
}

func (d *deployment) rolledBack(release string) error { return d.ended(release, admin.RolledBack) }

// ended checks the latest rollout.
func (d *deployment) ended(release string, phase admin.Phase) error {
	s, err := d.status()
	if err != nil {
		return err
	}

	if ro := s.Rollout; ro == nil || releasename.Version(ro.To) != release || ro.Phase != phase || !ro.Automatic {
		return fmt.Errorf("the latest rollout is %+v", ro)
	}

	d.t.Logf("rollout %d to %s: %s %s", s.Rollout.Revision, release, phase, s.Rollout.Message)

	return nil
}

func (d *deployment) foundIncompatible(release string) error {
	pods := d.pods(func(p *pod) bool { return p.release() == release })
	if len(pods) == 0 {
		return errors.New("it has no pods")
	}

	for _, p := range pods {
		if _, metrics := p.get(d.t.Context(), "ops", "/metrics"); !strings.Contains(metrics, "\nsegue_release_incompatible 1\n") {
			_, checks := p.get(d.t.Context(), "ops", "/readyz?verbose")

			return fmt.Errorf("%s reports %s", p.name, checks)
		}
	}

	return nil
}

// owns checks that a release owns every shard.
func (d *deployment) owns(release string) error {
	s, err := d.status()
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(s.Releases, func(r admin.Release) bool {
		return releasename.Version(r.Release) == release && r.Shards == s.Shards.Total
	}) {
		return fmt.Errorf("the releases are %+v", s.Releases)
	}

	return nil
}

// runsOnly checks that an update is complete: three pods are ready, and all others are gone.
func (d *deployment) runsOnly(release string) error {
	all := d.pods(func(*pod) bool { return true })
	ready := d.pods(func(p *pod) bool { return p.release() == release && p.ready.Load() })

	if len(all) != 3 || len(ready) != 3 {
		s, err := d.status()

		return errors.Join(fmt.Errorf("%d of %d pods are ready; the latest rollout is %+v", len(ready), len(all), s.Rollout), err)
	}

	return d.owns(release)
}

// audit checks what must hold for the whole test.
func (d *deployment) audit() {
	if s, err := d.status(); err != nil || s.Losses != (admin.LossCounts{}) {
		d.t.Errorf("the cluster reports the losses %+v (%v)", s.Losses, err)
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	for _, p := range d.all {
		if release := p.release(); p.everReady.Load() != (release == first || release == good) {
			d.t.Errorf("%s (%s) was ready at some time: %t", p.name, release, p.everReady.Load())
		}
	}
}
