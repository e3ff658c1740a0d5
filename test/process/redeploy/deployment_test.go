//go:build e2e

package redeploy_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const replicas = 3

// A deployment is a set of nodes behind a load balancer.
type deployment struct {
	t         *testing.T
	fleet     *fleettest.Fleet
	flags     []string
	env       []string
	allocated int // pods

	mu      sync.Mutex // guards the field below
	serving []*pod     // ready and not signalled, oldest first
}

// A pod is a node with the flags and the time of its latest start.
type pod struct {
	*fleet.Node

	flags   []string
	env     []string
	started time.Time
}

// deploy starts a new cluster and waits until it is ready.
func deploy(t *testing.T, program string, flags ...string) *deployment {
	t.Helper()

	d := &deployment{t: t, fleet: fleettest.New(t), flags: flags}
	d.start(program, d.allocate(replicas))

	return d
}

func (d *deployment) pods() []*pod {
	d.mu.Lock()
	defer d.mu.Unlock()

	return slices.Clone(d.serving)
}

// gateways returns the addresses behind the load balancer.
func (d *deployment) gateways() (addrs []string) {
	for _, p := range d.pods() {
		addrs = append(addrs, p.Addrs.Gateway)
	}

	return addrs
}

func (d *deployment) allocate(n int) []*pod {
	pods := make([]*pod, n)

	for i := range pods {
		d.allocated++
		pods[i] = &pod{Node: d.fleet.NewNode(fmt.Sprint("pod-", d.allocated))}
	}

	return pods
}

// start runs a program in each pod and adds the pods to the load balancer once they are ready.
func (d *deployment) start(program string, pods []*pod) {
	d.launch(program, pods)
	d.awaitReady(pods)

	d.mu.Lock()
	defer d.mu.Unlock()

	d.serving = append(d.serving, pods...)
}

// launch runs a program in each pod, and does not wait.
func (d *deployment) launch(program string, pods []*pod) {
	d.configure(pods)

	for _, p := range pods {
		p.run(d.t, program)
	}
}

// configure gives pods the settings with which they join the cluster, or form it.
func (d *deployment) configure(pods []*pod) {
	var seeds []string
	for _, p := range append(d.pods(), pods...) {
		seeds = append(seeds, p.Addrs.Gossip)
	}

	flags := append([]string{"--join", strings.Join(seeds, ",")}, d.flags...)
	if len(d.pods()) == 0 {
		flags = append(flags, "--expect", fmt.Sprint(replicas))
	}

	for _, p := range pods {
		p.flags, p.env = flags, d.env
	}
}

func (d *deployment) awaitReady(pods []*pod) {
	for _, p := range pods {
		fleettest.Eventually(d.t, p.Name+" is ready", func() error { return p.Probe(d.t.Context(), "/readyz") })
	}
}

// killAndRestart sends SIGKILL to all pods, and starts one of the programs in each, with the same flags.
func (d *deployment) killAndRestart(programs []string) {
	pods := d.pods()
	fleettest.Must(d.t, fleet.Kill(pods...))

	for i, p := range pods {
		p.run(d.t, programs[i])
	}

	d.awaitReady(pods)
}

func (p *pod) run(t *testing.T, program string) {
	t.Helper()

	args := append([]string{program, "--shards", "16", "--drain-timeout", "60s", "--log-format", "text"}, p.flags...)
	fleettest.Must(t, p.Start(fleet.Command{Args: args, Env: p.env}))
	p.started = time.Now()
}

// stop sends SIGTERM to the n oldest pods at once and returns them after they have exited.
func (d *deployment) stop(n int) []*pod {
	pods := d.pods()[:n]

	d.mu.Lock()
	d.serving = d.serving[n:]
	d.mu.Unlock()

	fleettest.Must(d.t, fleet.Stop(fleettest.Context(d.t, fleettest.Timeout), pods...))

	return pods
}

// replace replaces all pods, surge at a time. After each step it requires a leader and
// calls check. The data directories of replaced pods are never used again.
func (d *deployment) replace(program string, surge int, check func()) {
	for range replicas / surge {
		d.start(program, d.allocate(surge))
		d.stop(surge)
		d.status()
		check()
	}
}

// status returns the cluster's status once all nodes agree that one of them is the leader.
func (d *deployment) status() (status admin.Status) {
	fleettest.Eventually(d.t, "there is a leader", func() (err error) {
		var nodes, leaders []string

		for _, p := range d.pods() {
			status, err = p.Admin.Status(d.t.Context())
			if err != nil {
				return err
			}

			nodes, leaders = append(nodes, status.Node), append(leaders, status.Leader)
		}

		if !slices.Contains(nodes, status.Leader) || len(slices.Compact(slices.Clone(leaders))) != 1 {
			return fmt.Errorf("nodes %q follow %q", nodes, leaders)
		}

		return nil
	})

	if status.Losses.Losses > 0 {
		d.t.Errorf("the cluster reports losses: %+v", status.Losses)
	}

	return status
}
