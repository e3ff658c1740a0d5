//go:build e2e

package rooms_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/orchestrator"
	"github.com/segue-cluster/segue/test/rooms"
)

const (
	replicas = 3
	preStop  = 2 * time.Second // between a pod's removal from the load balancer and its SIGTERM
)

func TestMain(m *testing.M) { fleettest.Main(m, nil) }

func TestFullSurge(t *testing.T) { try(t, rooms.Try, replicas, rooms.Faults()) }

func TestOneNodeAtATime(t *testing.T) { try(t, rooms.Try, 1, rooms.ClientFaults()) }

func TestWithFeature(t *testing.T) {
	try(t, rooms.TryWithFeature, replicas, append(rooms.FeatureFaults(), rooms.Faults()...))
}

// try deploys a release for each fault. The releases run one after the other, because the gates measure time and CPU.
func try(t *testing.T, trial func(context.Context, rooms.Platform, rooms.Fault) (string, error), surge int, faults []rooms.Fault) {
	t.Helper()

	for _, fault := range append(faults, rooms.None) {
		t.Run(string(fault), func(t *testing.T) {
			summary, err := trial(t.Context(), &deployment{t: t, fleet: fleettest.New(t), surge: surge}, fault)
			t.Log(summary)
			fleettest.Must(t, err)
		})
	}
}

// shippedSettings returns the rollout settings of the systemd unit.
func shippedSettings(t *testing.T) []string {
	t.Helper()

	unit, err := os.ReadFile("../../deploy/systemd/donation@.service")
	fleettest.Must(t, err)

	return regexp.MustCompile(`SEGUE_\w*ROLLOUT\w*=\S+`).FindAllString(string(unit), -1)
}

// A deployment is a rooms.Platform that updates local processes as Kubernetes does its pods.
type deployment struct {
	t       *testing.T
	fleet   *fleettest.Fleet
	surge   int
	release rooms.Release
	pods    []*pod
	created int
}

type pod struct {
	*fleet.Node

	release            rooms.Release
	http               string
	ready, terminating bool
}

func (d *deployment) Deploy(r rooms.Release) { d.release = r }

func (d *deployment) status(p *pod) orchestrator.Status {
	return orchestrator.Status{Updated: p.release == d.release, Ready: p.ready, Terminating: p.terminating}
}

func (d *deployment) Poll() (backends []string, settled bool) {
	d.pods = slices.DeleteFunc(d.pods, func(p *pod) bool { return p.terminating && !p.Running() })
	plan := orchestrator.Reconcile(orchestrator.Deployment{Replicas: replicas, MaxSurge: d.surge}, d.pods, d.status)

	for _, p := range plan.Terminate {
		p.terminating = true
		time.AfterFunc(preStop, func() { _ = p.Signal(syscall.SIGTERM) })
	}

	for range plan.Create {
		d.created++
		d.pods = append(d.pods, &pod{Node: d.fleet.NewNode(fmt.Sprint("pod", d.created)), release: d.release, http: fleettest.Addr(d.t)})
	}

	for _, p := range d.pods {
		if p.terminating {
			continue
		}

		if p.Process == nil || !p.Running() {
			d.start(p)
		}

		// Kubernetes tolerates a few failed probes, and would otherwise stop an old pod after one.
		answers := p.Probe(d.t.Context(), "/readyz") == nil
		p.ready = p.ready || answers

		if answers {
			backends = append(backends, p.http)
		}
	}

	_, pending := orchestrator.Pending(d.pods, d.status)

	return backends, !pending
}

func (d *deployment) start(p *pod) {
	dir := fleettest.Shared(d.t, "rooms", func(dir string) {
		fleettest.Run(d.t, fleet.Build(fleettest.Root(d.t), dir, "./test/rooms/service"))
	})

	seeds := make([]string, len(d.pods))
	for i, other := range d.pods {
		seeds[i] = other.Addrs.Gossip
	}

	args := []string{filepath.Join(dir, "service"), "--join", strings.Join(seeds, ",")}
	if d.created <= replicas {
		args = append(args, "--expect", "3")
	}

	p.ready = false
	env := slices.Concat(shippedSettings(d.t), p.release.Env(), []string{"HTTP_ADDR=" + p.http})
	fleettest.Must(d.t, p.Start(fleet.Command{Args: args, Env: env}))
}

func (d *deployment) admin() *admin.Client {
	return d.pods[slices.IndexFunc(d.pods, func(p *pod) bool { return !p.terminating })].Admin
}

func (d *deployment) Rollouts(ctx context.Context) ([]admin.Rollout, error) {
	return d.admin().Rollouts(ctx)
}

func (d *deployment) Losses(ctx context.Context) ([]admin.Loss, error) { return d.admin().Losses(ctx) }
