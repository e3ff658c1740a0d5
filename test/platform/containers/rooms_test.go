//go:build container && engine

package containers_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/rooms"
)

// The shipped Swarm stack and systemd unit roll back releases whose faults are visible only to clients. The test needs a
// network namespace of its own.
func TestFaultyRoutes(t *testing.T) {
	e := startEngine(t)
	e.run("docker", "build", "--quiet", "--build-arg", "RELEASE=rooms", "--tag", "segue-donation:rooms", ".")
	e.run("docker", "import", "dist/systemd.tar", "debian-systemd")
	(&swarm{engine: e}).start()

	for name, platform := range map[string]func(*engine) rooms.Interruptible{"swarm": newRoomsStack, "systemd": newRoomsMachine} {
		t.Run(name+"/after-failures", func(t *testing.T) {
			summary, err := rooms.TryAfterFailures(t.Context(), platform(&engine{t: t, root: e.root, env: e.env}))
			t.Log(summary)
			fleettest.Must(t, err)
		})

		for _, fault := range append(rooms.ClientFaults(), rooms.None) {
			t.Run(name+"/"+string(fault), func(t *testing.T) {
				summary, err := rooms.Try(t.Context(), platform(&engine{t: t, root: e.root, env: e.env}), fault)
				t.Log(summary)
				fleettest.Must(t, err)
			})
		}
	}
}

// A cli runs the segue command beside a ready node.
type cli func(args ...string) (string, error)

func list[T any](run cli, args ...string) (all []T, err error) {
	out, err := run(append(args, "-o", "json")...)
	if err == nil {
		err = json.Unmarshal([]byte(out), &all)
	}

	return all, err
}

func (c cli) Rollouts(context.Context) ([]admin.Rollout, error) {
	return list[admin.Rollout](c, "rollout", "list")
}

func (c cli) Losses(context.Context) ([]admin.Loss, error) { return list[admin.Loss](c, "losses") }

type roomsStack struct {
	*swarm
	cli

	former, healthy []string // lists of Swarm tasks
}

func newRoomsStack(e *engine) rooms.Interruptible {
	s := &roomsStack{swarm: &swarm{engine: e}}
	s.cli = func(args ...string) (string, error) {
		if len(s.healthy) == 0 {
			return "", errors.New("no task is healthy")
		}

		return e.try(append([]string{"docker", "exec", s.healthy[0], "/segue"}, args...)...)
	}

	e.t.Cleanup(func() {
		s.logIfFailed()
		s.remove()
	})

	return s
}

func (s *roomsStack) Deploy(r rooms.Release) {
	s.former = s.tasks()
	s.run(slices.Concat([]string{"env", "RELEASE=rooms"}, r.Env(), []string{
		"docker", "stack", "deploy", "--resolve-image", "never",
		"-c", "deploy/swarm/stack.yml", "-c", "test/platform/containers/rooms.yml", "donation",
	})...)
}

func (s *roomsStack) Poll() (backends []string, settled bool) {
	s.healthy = s.tasks("health=healthy")
	if len(s.healthy) == 0 {
		return nil, false
	}

	replaced := !slices.ContainsFunc(s.tasks(), func(task string) bool { return slices.Contains(s.former, task) })

	return s.gateways(s.healthy), replaced && len(s.healthy) == 3
}

// Interrupt stops the healthy tasks. Swarm replaces them with tasks of the release that was deployed last.
func (s *roomsStack) Interrupt() { s.run(append([]string{"docker", "stop"}, s.healthy...)...) }

type roomsMachine struct {
	*engine
	cli

	addr    string
	former  []string // names of systemd units, the serving one first
	current string
}

func newRoomsMachine(e *engine) rooms.Interruptible {
	e.t.Cleanup(func() { _, _ = e.try("docker", "rm", "--force", "machine") })

	return &roomsMachine{engine: e, addr: bootMachine(e) + ":8081", cli: func(args ...string) (string, error) {
		return e.try(shell("segue --addr unix:///run/donation/admin.sock " + strings.Join(args, " "))...)
	}}
}

func (m *roomsMachine) Deploy(r rooms.Release) {
	if m.current != "" {
		m.former = append(m.former, m.current)
	}

	m.current = "donation@" + r.Version
	m.run(shell(fmt.Sprintf(`ln -f /usr/local/lib/donation/donation-rooms /usr/local/lib/donation/donation-%[1]s
		printf '%%s\n' HTTP_ADDR=0.0.0.0:8081 %[2]s >/etc/donation/%[1]s.env
		systemctl enable --now --no-block donation@%[1]s`, r.Version, strings.Join(r.Env(), " ")))...)
}

func (m *roomsMachine) Poll() (backends []string, settled bool) {
	_, err := m.try(shell("systemctl is-active " + m.current)...)
	if err == nil && len(m.former) > 0 {
		m.run(shell("systemctl disable --now " + strings.Join(m.former, " "))...)
		m.former = nil
	}

	return []string{m.addr}, err == nil
}

func (m *roomsMachine) Interrupt() { m.run(shell("systemctl restart " + m.former[0])...) }
