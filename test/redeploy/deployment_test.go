//go:build e2e

package redeploy_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/identity"
	"github.com/segue-cluster/segue/cmd/segue/child"
	"github.com/segue-cluster/segue/internal/ports"
)

const (
	replicas  = 3
	waitLimit = 90 * time.Second // ends a test that hangs; not a bound on performance
	logTail   = 12 << 10         // bytes of each node's log shown after a failure
)

// A deployment is a set of nodes behind a load balancer.
type deployment struct {
	t      *testing.T
	cookie string
	flags  []string

	mu      sync.Mutex // guards the field below
	serving []*pod     // ready and not signalled, oldest first
}

// A pod has the addresses and data directory of a node, and runs one program at a time.
type pod struct {
	dir                               string
	gossip, data, ops, gateway, admin string

	flags   []string
	started time.Time
	process *os.Process
	exit    chan error // receives the result of the program, then is closed
}

// deploy starts a new cluster and waits until it is ready.
func deploy(t *testing.T, program string, flags ...string) *deployment {
	t.Helper()

	d := &deployment{t: t, cookie: filepath.Join(t.TempDir(), "cookie"), flags: flags}
	if _, err := identity.WriteCookieFile(d.cookie); err != nil {
		t.Fatal(err)
	}

	d.start(program, d.allocate(replicas))

	return d
}

func (d *deployment) pods() []*pod {
	d.mu.Lock()
	defer d.mu.Unlock()

	return slices.Clone(d.serving)
}

func (d *deployment) allocate(n int) []*pod {
	pods := make([]*pod, n)

	for i := range pods {
		a, err := ports.Free(5)
		if err != nil {
			d.t.Fatal(err)
		}

		pods[i] = &pod{dir: d.t.TempDir(), gossip: a[0], data: a[1], ops: a[2], gateway: a[3], admin: a[4]}
	}

	return pods
}

// start runs a program in each pod and adds the pods to the load balancer once they are ready.
func (d *deployment) start(program string, pods []*pod) {
	var seeds []string
	for _, p := range append(d.pods(), pods...) {
		seeds = append(seeds, p.gossip)
	}

	flags := append([]string{"--cookie-file", d.cookie, "--join", strings.Join(seeds, ",")}, d.flags...)
	if len(d.pods()) == 0 {
		flags = append(flags, "--expect", fmt.Sprint(replicas))
	}

	for _, p := range pods {
		p.flags = flags
		p.run(d.t, program)
	}

	d.awaitReady(pods)

	d.mu.Lock()
	defer d.mu.Unlock()

	d.serving = append(d.serving, pods...)
}

func (d *deployment) awaitReady(pods []*pod) {
	for _, p := range pods {
		eventually(d.t, "readiness of "+p.gossip, func() error {
			return request(d.t.Context(), http.MethodGet, "http://"+p.ops+"/readyz", "", "", nil)
		})
	}
}

// killAndRestart sends SIGKILL to all pods, and starts one of the programs in each, with the same flags.
func (d *deployment) killAndRestart(programs []string) {
	pods := d.pods()

	for _, p := range pods {
		if err := p.process.Kill(); err != nil {
			d.t.Fatalf("SIGKILL to %s: %v", p.gossip, err)
		}
	}

	for _, p := range pods {
		<-p.exit
	}

	for i, p := range pods {
		p.run(d.t, programs[i])
	}

	d.awaitReady(pods)
}

func (p *pod) run(t *testing.T, program string) {
	t.Helper()

	var log strings.Builder

	cmd := exec.CommandContext(t.Context(), program, append([]string{
		"--bind", p.gossip, "--data", p.data, "--ops", p.ops, "--gateway", p.gateway, "--admin", p.admin,
		"--data-dir", filepath.Join(p.dir, "data"), "--shards", "16", "--drain-timeout", "60s", "--log-format", "text",
	}, p.flags...)...)
	cmd.Stderr = &log

	started, exit := make(chan error), make(chan error, 1)

	go func() {
		exit <- child.Run(cmd, func(err error) { started <- err })
		close(exit)
	}()

	t.Cleanup(func() {
		if <-exit; t.Failed() {
			t.Logf("%s at %s:\n%s", program, p.gossip, log.String()[max(0, log.Len()-logTail):])
		}
	})

	if err := <-started; err != nil {
		t.Fatal(err)
	}

	p.started, p.process, p.exit = time.Now(), cmd.Process, exit
}

// stop sends SIGTERM to the n oldest pods at once and returns them after they have exited.
func (d *deployment) stop(n int) []*pod {
	pods := d.pods()[:n]

	d.mu.Lock()
	d.serving = d.serving[n:]
	d.mu.Unlock()

	for _, p := range pods {
		if err := p.process.Signal(syscall.SIGTERM); err != nil {
			d.t.Fatalf("SIGTERM to %s: %v", p.gossip, err)
		}
	}

	for _, p := range pods {
		select {
		case err := <-p.exit:
			if err != nil {
				d.t.Fatalf("%s after SIGTERM: %v, want exit status 0", p.gossip, err)
			}
		case <-time.After(waitLimit):
			d.t.Fatalf("%s still runs %v after SIGTERM", p.gossip, waitLimit)
		}
	}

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
	eventually(d.t, "a leader", func() error {
		var nodes, leaders []string

		for _, p := range d.pods() {
			if err := request(d.t.Context(), http.MethodGet, "http://"+p.admin+"/v1/status", "", "", &status); err != nil {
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

func eventually(t *testing.T, what string, check func() error) {
	t.Helper()

	for deadline := time.Now().Add(waitLimit); ; time.Sleep(50 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}

		if t.Failed() || time.Now().After(deadline) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}
