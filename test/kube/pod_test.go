//go:build container

package kube_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/fleet"
)

// restartDelay is the kubelet's first crash-loop backoff. It doubles with each restart.
const restartDelay = 10 * time.Second

// A pod is a sandbox container that holds the address, and the service's container in it.
type pod struct {
	name string
	spec podSpec

	ip        atomic.Pointer[string] // nil until the sandbox runs
	ready     atomic.Bool
	everReady atomic.Bool
	gone      atomic.Bool

	deleted context.Context // ends when the pod begins to terminate
	delete  context.CancelFunc
}

func (p *pod) container() *container { return &p.spec.Containers[0] }

func (p *pod) release() string {
	_, tag, _ := strings.Cut(p.container().Image, ":")

	return tag
}

// create creates the containers, with seeds as the DNS name of the headless Service.
func (p *pod) create(ctx context.Context, network, seeds, machine string) error {
	c, user := p.container(), p.spec.SecurityContext
	sandbox := p.name + "-sandbox"

	_, err := command(ctx, "docker", "run", "--detach", "--name", sandbox, "--hostname", p.name,
		"--network", network, "--network-alias", seeds, c.Image, "sandbox")
	if err != nil {
		return err
	}

	ip, err := command(ctx, "docker", "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", sandbox)
	if err != nil {
		return err
	}

	p.ip.Store(&ip)

	args := []string{
		"create", "--name", p.name, "--network", "container:" + sandbox, "--cap-drop", "ALL",
		"--user", fmt.Sprintf("%d:%d", user.RunAsUser, user.RunAsGroup), "--memory", c.Resources.Limits.Memory + "B",
		"--read-only=" + strconv.FormatBool(c.SecurityContext.ReadOnlyRootFilesystem),
	}

	for _, m := range c.VolumeMounts {
		if !m.ReadOnly {
			args = append(args, "--volume", m.MountPath) // survives restarts, like an emptyDir
		}
	}

	hash := crc32.ChecksumIEEE(fmt.Append(nil, c.Image, c.environ(nil)))
	fields := map[string]string{"spec.nodeName": machine, "metadata.labels['pod-template-hash']": fmt.Sprint(hash)}

	for _, variable := range c.environ(fields) {
		args = append(args, "--env", variable)
	}

	_, err = command(ctx, "docker", append(args, c.Image)...)

	return err
}

// supervise does the kubelet's work until the pod has terminated. It returns an error if a
// probe requires a restart, or if a container that was ready exits with an error.
func (p *pod) supervise(ctx context.Context, report func(format string, args ...any)) error {
	for delay := restartDelay; ; delay *= 2 {
		status, err := p.runContainer(ctx)
		if err != nil {
			return err
		}

		report("%s (%s) exited with status %s", p.name, p.release(), status)

		if p.everReady.Load() && (status != "0" || p.deleted.Err() == nil) {
			return fmt.Errorf("exited with status %s after it had been ready", status)
		}

		if !clock.Pause(p.deleted, delay) {
			_, err := command(ctx, "docker", "rm", "--force", p.name+"-sandbox")

			return err
		}
	}
}

// runContainer starts the container and returns its exit status.
func (p *pod) runContainer(ctx context.Context) (string, error) {
	if _, err := command(ctx, "docker", "start", p.name); err != nil {
		return "", err
	}

	running, exited := context.WithCancelCause(ctx)

	var helpers sync.WaitGroup

	helpers.Go(func() { p.probeAll(running, exited) })
	helpers.Go(func() { p.terminateWhenDeleted(running) })

	status, err := command(running, "docker", "wait", p.name)
	if cause := context.Cause(running); cause != nil {
		err = cause
	}

	exited(nil)
	helpers.Wait()
	p.ready.Store(false)

	return status, err
}

// terminateWhenDeleted runs the preStop hook, sends SIGTERM, and SIGKILL after the grace period.
func (p *pod) terminateWhenDeleted(running context.Context) {
	select {
	case <-p.deleted.Done():
	case <-running.Done():
		return
	}

	preStop := p.container().Lifecycle.PreStop.Sleep.Seconds
	if clock.Pause(running, seconds(preStop)) {
		_, _ = command(running, "docker", "stop", "-t", strconv.Itoa(p.spec.TerminationGracePeriodSeconds-preStop), p.name)
	}
}

// probeAll runs the startup probe until it succeeds, then the other two.
func (p *pod) probeAll(running context.Context, fail context.CancelCauseFunc) {
	c := p.container()

	starting, started := context.WithCancel(running)
	defer started()

	mustPass := func(pr probe, ok bool) {
		if !ok && p.deleted.Err() == nil {
			fail(fmt.Errorf("%s failed %d times, so the kubelet would restart the container", pr.HTTPGet.Path, pr.FailureThreshold))
		}
	}

	p.watch(starting, c.StartupProbe, func(ok bool) {
		mustPass(c.StartupProbe, ok)
		started()
	})

	var liveness sync.WaitGroup
	defer liveness.Wait()

	liveness.Go(func() { p.watch(running, c.LivenessProbe, func(ok bool) { mustPass(c.LivenessProbe, ok) }) })

	p.watch(running, c.ReadinessProbe, func(ok bool) {
		p.ready.Store(ok)
		if ok {
			p.everReady.Store(true)
		}
	})
}

// watch reports each success of a probe, and each failure from the threshold on.
func (p *pod) watch(ctx context.Context, pr probe, result func(ok bool)) {
	for failures := 0; ctx.Err() == nil; clock.Pause(ctx, seconds(pr.PeriodSeconds)) {
		attempt, cancel := context.WithTimeout(ctx, seconds(pr.TimeoutSeconds))
		status, _ := p.get(attempt, pr.HTTPGet.Port, pr.HTTPGet.Path)

		cancel()

		if status >= http.StatusOK && status < http.StatusBadRequest {
			failures = 0

			result(true)
		} else {
			failures++
			if failures >= pr.FailureThreshold && ctx.Err() == nil {
				result(false)
			}
		}
	}
}

var prober = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// get returns the status of a request to a named port, 0 without a response, and the body.
func (p *pod) get(ctx context.Context, port, path string) (int, string) {
	ip := p.ip.Load()
	if ip == nil {
		return 0, "the pod has no address yet"
	}

	r, err := fleet.Get(ctx, prober, "http://"+net.JoinHostPort(*ip, p.container().port(port))+path)
	if r.Status == 0 {
		return 0, err.Error()
	}

	return r.Status, string(r.Body)
}
