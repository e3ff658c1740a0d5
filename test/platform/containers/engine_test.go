//go:build container && engine

package containers_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// hostIP is this namespace's address. It is also the resolver, because Docker would replace one on
// loopback by a public one.
const hostIP = "10.255.255.1"

// An engine is a private Docker daemon with the example's images.
type engine struct {
	t    *testing.T
	root string // of the module
	env  []string
}

// The tests share an engine, in a network namespace without a route out.
func TestSwarmAndSystemd(t *testing.T) {
	t.Parallel()

	e := startEngine(t)

	for name, test := range map[string]func(*engine){"swarm": testSwarm, "systemd": testSystemd} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(&engine{t: t, root: e.root, env: e.env})
		})
	}
}

func startEngine(t *testing.T) *engine {
	t.Helper()

	if devices, err := net.Interfaces(); err != nil || strings.Contains(fmt.Sprint(devices), "up") {
		t.Fatalf("found the interfaces %v, %v; run this test with \"make platforms\", which gives it a network namespace", devices, err)
	}

	dir, err := os.MkdirTemp("", "segue-engine-") //nolint:usetesting // the paths of sockets must be short
	fleettest.Must(t, err)

	e := &engine{t: t, root: fleettest.Root(t), env: []string{"DOCKER_HOST=unix://" + dir + "/docker.sock", "DOCKER_BUILDKIT=0"}}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // it may hold a mount until the namespace ends

	e.run("ip", "link", "set", "lo", "up")
	e.run("ip", "address", "add", hostIP+"/32", "dev", "lo")

	fleettest.Must(t, os.WriteFile(filepath.Join(dir, "resolv.conf"), []byte("nameserver "+hostIP+"\n"), 0o600))
	fleettest.Must(t, os.WriteFile(filepath.Join(dir, "daemon.json"), fmt.Appendf(nil, `{"deprecated-key-path": "%s/key.json"}`, dir), 0o600))
	denyNames(t)
	e.run("mount", "--bind", filepath.Join(dir, "resolv.conf"), "/etc/resolv.conf")

	daemon := fleettest.New(t).Start("dockerd", fleet.Command{Args: []string{
		"dockerd", "--config-file", dir + "/daemon.json", "--data-root", dir + "/data", "--exec-root", dir + "/run",
		"--pidfile", dir + "/pid", "--host", "unix://" + dir + "/docker.sock",
		// In Docker's own cgroup, all containers together get the CPU share of one thread, and starve beside other suites.
		"--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", "/",
	}})

	t.Cleanup(func() {
		_, _ = e.try("sh", "-c", "docker service ls -q | xargs -r docker service rm; docker ps -q | xargs -r docker kill")
		_, _ = e.try("docker", "swarm", "leave", "--force")
		_ = daemon.Signal(syscall.SIGTERM)

		<-daemon.Exited()
	})

	e.until("the engine answers", "docker", "info")

	for _, release := range [...]string{"1.0.0", "1.0.1"} {
		e.run("docker", "build", "--quiet", "--build-arg", "RELEASE="+release, "--tag", "segue-donation:"+release, ".")
	}

	return e
}

// denyNames runs a resolver for which no name exists. Docker asks it for services without a healthy task.
func denyNames(t *testing.T) {
	t.Helper()

	conn, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", hostIP+":53")
	fleettest.Must(t, err)
	t.Cleanup(func() { conn.Close() })

	go func() {
		for buf := make([]byte, 512); ; {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}

			buf[2], buf[3] = 0x81, 0x83 // the query becomes a response with the code NXDOMAIN
			conn.WriteTo(buf[:n], from)
		}
	}()
}

// try also works during cleanup, when the context of the test has ended.
func (e *engine) try(command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()

	return fleet.Output(ctx, fleet.Command{Args: command, Dir: e.root, Env: e.env})
}

func (e *engine) run(command ...string) string {
	e.t.Helper()

	out, err := e.try(command...)
	fleettest.Must(e.t, err)

	return strings.TrimSpace(out)
}

// until repeats a command until it succeeds.
func (e *engine) until(condition string, command ...string) {
	e.t.Helper()
	e.await(condition, func() error {
		_, err := e.try(command...)

		return err
	})
}

func (e *engine) await(condition string, check func() error) {
	e.t.Helper()

	began := time.Now()
	fleettest.Until(e.t, fleet.Poller{Timeout: 5 * time.Minute, Interval: time.Second}, condition, check)
	e.t.Logf("%s after %v", condition, time.Since(began).Round(time.Second))
}

// write starts traffic. The returned function stops it and compares the state with what was acknowledged.
func (e *engine) write(gateways []string) (tr *traffic, check func()) {
	e.t.Helper()

	tr = start(e.t.Context(), e.t, gateways, 200, 3*time.Minute)

	return tr, func() { tr.check(e.t.Context(), e.t) }
}
