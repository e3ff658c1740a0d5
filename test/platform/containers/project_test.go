//go:build container

package containers_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// The services of docker-compose.yml.
const (
	former = "release-1.0.0"
	next   = "release-1.0.1"
)

// Ports of a container.
const (
	gatewayPort = "8080/tcp"
	adminPort   = "7950/tcp"
)

// A project is a cluster in containers, with a network and ports of its own.
type project struct {
	name    string
	root    string // of the module
	cli     string // the program segue
	token   string // file of the token
	compose []string
	env     []string
}

// newProject makes images and secrets. Nothing runs yet.
func newProject(ctx context.Context, t *testing.T) *project {
	t.Helper()

	dir := t.TempDir()
	n := rand.N(1 << 16)
	// Variables that make exports would take precedence over the settings file.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "SEGUE_") })
	p := &project{
		name: fmt.Sprintf("segue-test-%d", os.Getpid()), root: fleettest.Root(t),
		cli: filepath.Join(fleettest.Build(t, "./cmd/segue"), "segue"), token: filepath.Join(dir, "secrets", "admin-token"),
		env: append(env, "SEGUE_AUTO_ROLLOUT=false", "SEGUE_ROLLOUT_GATES=errors,latency", "SEGUE_ROLLOUT_RESOURCES=false", "SEGUE_SUBNET="+freeSubnet(t),
			fmt.Sprintf("SEGUE_PUBLISH=127.%d.%d.1", 100+n>>8&0x7f, n&0xff)),
	}

	// As for a user, only this file carries settings from make to Compose.
	settings := filepath.Join(dir, ".env")
	p.run(ctx, t, "make", "compose", "SEGUE_SECRETS="+filepath.Join(dir, "secrets"), "ENV_FILE="+settings)
	fleettest.Must(t, os.WriteFile(filepath.Join(dir, "secrets", "gateway-token"), []byte(gatewayToken), 0o600))

	for line := range strings.Lines(p.run(ctx, t, "make", "-s", "variables")) {
		if compose, ok := strings.CutPrefix(line, "COMPOSE="); ok {
			p.compose = append(strings.Fields(compose),
				"--env-file", settings, "-p", p.name, "-f", "docker-compose.yml", "-f", "test/platform/containers/network.yml")
		}
	}

	return p
}

// freeSubnet returns a private subnet that no interface of this machine is in.
func freeSubnet(t *testing.T) string {
	t.Helper()

	taken, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}

	for range 1000 {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(rand.N(256)), byte(rand.N(256)), 0}), 24)
		free := true

		for _, a := range taken {
			other, err := netip.ParsePrefix(a.String())
			free = free && err == nil && !subnet.Overlaps(other)
		}

		if free {
			return subnet.String()
		}
	}

	t.Fatal("all private subnets are taken")

	return ""
}

// try runs a command in the root of the module and returns its output. An error
// has all that it printed.
func (p *project) try(ctx context.Context, command ...string) (string, error) {
	return fleet.Output(ctx, fleet.Command{Args: command, Dir: p.root, Env: p.env, CleanEnv: true})
}

func (p *project) run(ctx context.Context, t *testing.T, command ...string) string {
	t.Helper()

	out, err := p.try(ctx, command...)
	fleettest.Must(t, err)

	return out
}

// all is a command of compose for the nodes of both releases.
func (p *project) all(args ...string) []string {
	return slices.Concat(p.compose, []string{"--profile", "next"}, args)
}

// end shows what the containers said, if the test failed, and removes
// everything.
func (p *project) end(t *testing.T) {
	t.Helper()

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	if t.Failed() {
		out, err := p.try(ctx, p.all("logs", "--no-color", "--timestamps", "--tail", "300")...)
		t.Logf("the logs of the containers, %v:\n%s", err, out)
	}

	if _, err := p.try(ctx, p.all("down", "--volumes", "--timeout", "5")...); err != nil {
		t.Error(err)
	}
}

// A container is a node, as Docker describes it.
type container struct {
	ID           string `json:"Id"`
	RestartCount int    `json:"RestartCount"`
	Config       struct {
		Hostname string `json:"Hostname"`
	} `json:"Config"`
	State struct {
		Status   string `json:"Status"`
		ExitCode int    `json:"ExitCode"`
		Health   struct {
			Status string `json:"Status"`
		} `json:"Health"`
	} `json:"State"`
	NetworkSettings struct {
		Ports map[string][]struct {
			HostIP   string `json:"HostIp"`
			HostPort string `json:"HostPort"`
		} `json:"Ports"`
		Networks map[string]struct {
			IPAddress string `json:"IPAddress"`
		} `json:"Networks"`
	} `json:"NetworkSettings"`
}

// published returns where a port of the container is reached from outside, ""
// while it is not.
func (c *container) published(port string) string {
	for _, p := range c.NetworkSettings.Ports[port] {
		return net.JoinHostPort(p.HostIP, p.HostPort)
	}

	return ""
}

// containers returns those of services, also if they were stopped.
func (p *project) containers(ctx context.Context, t *testing.T, services ...string) []container {
	t.Helper()

	var all []container

	for _, s := range services {
		ids := strings.Fields(p.run(ctx, t, "docker", "ps", "-aq", "--no-trunc",
			"--filter", "label=com.docker.compose.project="+p.name, "--filter", "label=com.docker.compose.service="+s))
		if len(ids) != 3 {
			t.Fatalf("service %s has %d containers, want 3", s, len(ids))
		}

		var found []container
		if err := json.Unmarshal([]byte(p.run(ctx, t, append([]string{"docker", "inspect"}, ids...)...)), &found); err != nil {
			t.Fatal(err)
		}

		all = append(all, found...)
	}

	return all
}

// healthy waits until Docker calls all containers of the services healthy.
func (p *project) healthy(ctx context.Context, t *testing.T, services ...string) []container {
	t.Helper()

	var all []container

	poll(t, 90*time.Second, "the containers are healthy", func() error {
		all = p.containers(ctx, t, services...)
		for _, c := range all {
			if c.State.Health.Status != "healthy" || c.RestartCount != 0 {
				return fmt.Errorf("%s is %s and %s, restarted %d times", c.Config.Hostname, c.State.Status, c.State.Health.Status, c.RestartCount)
			}
		}

		return nil
	})

	return all
}

// segue runs the CLI against the published admin port of a container.
func (p *project) segue(ctx context.Context, t *testing.T, at *container, args ...string) string {
	t.Helper()

	return p.run(ctx, t, append([]string{p.cli, "--addr", "http://" + at.published(adminPort), "--token-file", p.token}, args...)...)
}

// ask runs the CLI and decodes what it prints.
func ask[T any](ctx context.Context, t *testing.T, p *project, at *container, args ...string) T {
	t.Helper()

	var v T
	if out := p.segue(ctx, t, at, append(args, "-o", "json")...); json.Unmarshal([]byte(out), &v) != nil {
		t.Fatalf("segue %s printed %q, want JSON", strings.Join(args, " "), out)
	}

	return v
}

// cut takes the network away from a container for a time, and gives it back
// with the same address.
func (p *project) cut(ctx context.Context, t *testing.T, c *container, d time.Duration, meanwhile func()) {
	t.Helper()

	for network, at := range c.NetworkSettings.Networks {
		p.run(ctx, t, "docker", "network", "disconnect", network, c.ID)

		back := time.After(d)

		meanwhile()

		select {
		case <-back:
		case <-ctx.Done():
			t.Fatal(ctx.Err())
		}

		p.run(ctx, t, "docker", "network", "connect", "--ip", at.IPAddress, "--alias", "segue", network, c.ID)
	}
}

func poll(t *testing.T, limit time.Duration, condition string, check func() error) {
	t.Helper()
	fleettest.Until(t, fleet.Poller{Timeout: limit, Interval: 200 * time.Millisecond}, condition, check)
}
