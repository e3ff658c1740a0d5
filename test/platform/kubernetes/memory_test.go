//go:build kubernetes && linux

package kubernetes_test

import (
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// When one container is killed for exceeding its memory limit, the mirrors preserve its state.
func TestOneContainerOutOfMemory(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.write()

	i.crashContainers(i.pods()[:1])
	i.awaitSettled(first)
	tr.verify()

	for _, v := range tr.failed() {
		t.Log(v) // requests may fail, because the Service routes to the pod until its readiness probe fails
	}
}

// When all containers are killed, the stores in the pods' emptyDirs preserve every acknowledged write.
func TestAllContainersOutOfMemory(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.openCampaigns(func(err error) { t.Error(err) })
	tr.pause = 500 * time.Millisecond // some writes are acknowledged just before the crash
	tr.start()

	i.await("every campaign has writes", func() error { return tr.acknowledged(5 * campaignCount) })
	i.crashContainers(i.pods())
	i.awaitSettled(first)
	tr.verify()
}

// crashContainers makes the containers of pods exceed their memory limits, which stops them at once, and waits for their restarts.
func (i *installation) crashContainers(pods []pod) {
	i.t.Helper()

	for _, p := range pods {
		conn, err := new(net.Dialer).DialContext(i.t.Context(), "tcp", net.JoinHostPort(p.Status.PodIP, "17951"))
		fleettest.Must(i.t, err)
		conn.Close()
	}

	i.logf("out of memory: %v", pods)
	i.awaitRestartsForMemory(pods)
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
