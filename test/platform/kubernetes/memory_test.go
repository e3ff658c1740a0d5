//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
)

// asyncBound is the default of --async-bound.
const asyncBound = time.Second

// When one container is killed for exceeding its memory limit, the mirrors preserve its state.
func TestOneContainerOutOfMemory(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.write()
	victims := i.pods()[:1]

	i.exhaustMemory(victims)
	i.awaitRestartsForMemory(victims)
	i.awaitSettled(first)
	tr.verify()

	for _, v := range tr.failed() {
		t.Log(v) // requests may fail, because the Service routes to the pod until its readiness probe fails
	}
}

// When all containers are killed, the stores in the pods' emptyDirs preserve the state, except for writes within the async bound.
func TestAllContainersOutOfMemory(t *testing.T) {
	t.Parallel()

	i := install(t)
	victims := i.pods()
	tr := i.openCampaigns(func(err error) { t.Error(err) })

	writing, abandon := context.WithCancel(t.Context())
	defer abandon()

	stop := tr.Start(writing, workload.Traffic{Writers: workload.RoundRobin(tr.campaigns, campaignCount), Pause: asyncBound / 2})
	i.await("the writes have begun", func() error { return tr.acknowledged(5 * campaignCount) })

	durable := make([]uint64, campaignCount)
	for n, c := range tr.campaigns {
		durable[n] = c.Acknowledged()
	}

	clock.Pause(t.Context(), asyncBound)
	i.exhaustMemory(victims)
	abandon() // a write after a lost one would leave a gap in its campaign
	stop()
	i.awaitRestartsForMemory(victims)
	i.awaitSettled(first)

	var lost uint64

	for n, c := range tr.campaigns {
		total, err := tr.Total(t.Context(), c)
		fleettest.Must(t, err)

		if total.Donations < durable[n] || total.Donations > c.Acknowledged()+1 {
			t.Errorf("campaign %s has %d donations; %d were acknowledged, %d of them before the bound", c.Key, total.Donations, c.Acknowledged(), durable[n])
		}

		if total.Donations < c.Acknowledged() {
			lost += c.Acknowledged() - total.Donations
			c.Rewind(total.Donations)
		}
	}

	i.logf("%d of %d acknowledged writes were lost within the bound", lost, tr.Stats().Acknowledged)
	fleettest.Must(t, tr.Check(t.Context()))
}

// exhaustMemory makes the containers of pods exceed their memory limits. They stop working at once.
func (i *installation) exhaustMemory(pods []pod) {
	i.t.Helper()

	for _, p := range pods {
		conn, err := new(net.Dialer).DialContext(i.t.Context(), "tcp", net.JoinHostPort(p.Status.PodIP, "17951"))
		fleettest.Must(i.t, err)
		conn.Close()
	}

	i.logf("out of memory: %v", pods)
}

// awaitRestartsForMemory waits until the kubelet has restarted each pod's container once, after a kill for memory.
func (i *installation) awaitRestartsForMemory(pods []pod) {
	i.t.Helper()

	i.await("the containers have restarted", func() error {
		for _, before := range pods {
			now := where(i.pods(), func(p pod) bool { return p.name() == before.name() && p.restarts() == before.restarts()+1 })
			if len(now) == 0 {
				return fmt.Errorf("the pods are %v", i.pods())
			}

			if last := now[0].Status.ContainerStatuses[0].LastState.Terminated; last.ExitCode != 128+int(syscall.SIGKILL) {
				return fmt.Errorf("%v ended with %+v", now[0], last)
			}
		}

		return nil
	})
}
