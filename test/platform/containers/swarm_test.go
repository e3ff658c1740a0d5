//go:build container && engine

package containers_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	service     = "donation_node"
	stateVolume = "donation_state"
	stackFile   = "deploy/swarm/stack.yml"
)

// A swarm runs deploy/swarm/stack.yml.
type swarm struct {
	*engine

	gate    string // URL of a check that fails while rejects is set
	rejects atomic.Bool
	traffic *traffic // nil until the cluster has formed
}

func testSwarm(e *engine) {
	s := &swarm{engine: e}
	s.start()
	s.testDeploys()
	s.remove()
	s.testUpgrade()
}

// The stack forms, survives a rejected release, takes a good one, rolls back, and outlasts a partition and a crash of all tasks.
func (s *swarm) testDeploys() {
	e := s.engine

	s.deploy("1.0.0", stackFile)
	first := s.settled("1.0.0", "")

	traffic, check := e.write(s.gateways(first))
	s.traffic = traffic

	s.rejects.Store(true)
	s.deploy("1.0.1", stackFile, "test/platform/containers/swarm-rejected.yml")

	if kept := s.settled("1.0.0", "rollback_completed"); !slices.Equal(kept, first) {
		e.t.Errorf("the tasks after a rejected release are %v, want the former %v", kept, first)
	}

	if ro := s.status().Rollout; ro != nil && !ro.Phase.Ended() {
		e.t.Errorf("the rejected rollout is %s", ro.Phase)
	}

	s.rejects.Store(false)
	s.deploy("1.0.1", stackFile)
	s.settled("1.0.1", "completed")

	e.run("docker", "service", "rollback", "--detach", service)
	before := s.settled("1.0.0", "rollback_completed")

	s.partition(before, 20*time.Second)

	if after := s.settled("1.0.0", "rollback_completed"); !slices.Equal(after, before) {
		e.t.Errorf("the tasks after a partition are %v, want the former %v", after, before)
	}

	s.crash(before)
	s.settled("1.0.0", "rollback_completed")
	check()
	s.requireNoLoss()
}

// A stack of the previous release, without mirrors, a store or a token, gets protection by an ordinary deploy.
func (s *swarm) testUpgrade() {
	program := fleettest.Previous(s.t, "./examples/donation/v1.0.0")

	s.run("install", program, "dist/image/donation-former")
	s.run("docker", "build", "--quiet", "--build-arg", "RELEASE=former", "--tag", "segue-donation:1.0.0", ".")
	s.deploy("1.0.0", filepath.Join(fleettest.PreviousSource(s.t), stackFile))

	traffic, check := s.write(s.gateways(s.settled("1.0.0", "")))
	s.traffic = traffic

	s.deploy("1.0.1", stackFile)
	s.crash(s.settled("1.0.1", "completed"))
	s.settled("1.0.1", "completed")
	check()
	s.requireNoLoss()
}

// crash kills tasks at once. Swarm replaces them by new ones, with other names and addresses.
func (s *swarm) crash(tasks []string) {
	s.t.Helper()
	s.run(append([]string{"docker", "kill"}, tasks...)...)
}

func (s *swarm) requireNoLoss() {
	s.t.Helper()

	if losses := s.status().Losses; losses != (admin.LossCounts{}) {
		s.t.Errorf("the cluster reports the losses %+v", losses)
	}
}

// remove removes the service, and the volume from which the next one would resume its state.
func (s *swarm) remove() {
	s.t.Helper()

	s.traffic = nil
	_, _ = s.try("docker", "service", "rm", service) // a failed test may have deployed none

	s.until("the state is removed", "sh", "-c",
		"docker ps --all --quiet --filter volume="+stateVolume+" | xargs -r docker rm --force; docker volume rm --force "+stateVolume)
}

func (s *swarm) start() {
	t := s.t
	cookie := filepath.Join(t.TempDir(), "cookie")

	s.run("dist/image/segue", "cookie", "gen", cookie)
	s.run("docker", "swarm", "init", "--advertise-addr", "127.0.0.1", "--listen-addr", "127.0.0.1:2377")
	s.run("docker", "secret", "create", "donation-cookie", cookie)
	s.run("sh", "-c", "echo "+gatewayToken+" | docker secret create donation-gateway-token -")

	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", hostIP+":0")
	fleettest.Must(t, err)

	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if s.rejects.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}
	s.gate = "http://" + l.Addr().String()

	go server.Serve(l)

	t.Cleanup(func() {
		server.Close()
		s.logIfFailed()
	})
}

func (s *swarm) logIfFailed() {
	if s.t.Failed() {
		out, _ := s.try("sh", "-c", "docker service ps --no-trunc "+service+"; timeout 20 docker service logs --tail 60 "+service+" 2>&1; true")
		s.t.Log(out)
	}
}

// deploy applies a stack file for a release, followed by any overriding files.
func (s *swarm) deploy(release, stack string, overrides ...string) {
	s.t.Helper()

	files := append([]string{stack, "test/platform/containers/swarm.yml"}, overrides...)

	s.run("env", "RELEASE="+release, "GATE="+s.gate,
		"docker", "stack", "deploy", "--resolve-image", "never", "--compose-file", strings.Join(files, ","), "donation")
}

// tasks returns the sorted IDs of the running containers that match the filters.
func (s *swarm) tasks(filters ...string) []string {
	command := []string{"docker", "ps", "--quiet", "--no-trunc", "--filter", "label=com.docker.swarm.service.name=" + service}
	for _, f := range filters {
		command = append(command, "--filter", f)
	}

	return slices.Sorted(strings.FieldsSeq(s.run(command...)))
}

// gateways returns the addresses at which this namespace reaches tasks.
func (s *swarm) gateways(tasks []string) (all []string) {
	var attached map[string]struct {
		IPv4Address string `json:"IPv4Address"`
	}

	out := s.run("docker", "network", "inspect", "--format", "{{json .Containers}}", "docker_gwbridge")
	fleettest.Must(s.t, json.Unmarshal([]byte(out), &attached))

	for _, id := range tasks {
		if ip, _, found := strings.Cut(attached[id].IPv4Address, "/"); found {
			all = append(all, ip+":8080")
		}
	}

	return all
}

// route sends the traffic to these tasks, if there are any.
func (s *swarm) route(tasks []string) {
	if s.traffic == nil {
		return
	}

	if gateways := s.gateways(tasks); len(gateways) > 0 {
		s.traffic.gateways.Store(&gateways)
	}
}

// settled waits until Swarm's update has a state and three tasks of a release are the whole cluster.
// Meanwhile the traffic follows the healthy tasks, as a proxy would.
func (s *swarm) settled(release, state string) (tasks []string) {
	s.t.Helper()

	s.await(fmt.Sprintf("release %s runs and the update is %q", release, state), func() error {
		healthy := s.tasks("health=healthy")
		s.route(healthy)

		now := s.run("docker", "service", "inspect", "--format", "{{with .UpdateStatus}}{{.State}}{{end}}", service)
		tasks = s.tasks("ancestor=segue-donation:" + release)
		if now != state || len(tasks) != 3 || !slices.Equal(tasks, healthy) || len(s.tasks()) != 3 {
			return fmt.Errorf("the update is %q, with %d tasks of the release and %d healthy ones", now, len(tasks), len(healthy))
		}

		_, err := s.try("docker", "exec", tasks[0], "/segue", "wait", "leader", "shards", "release="+release+":3", "--timeout", "2s")

		return err
	})

	if s.traffic != nil {
		s.traffic.goesOn(s.t, patience, "on release "+release)
	}

	return tasks
}

func (s *swarm) status() (status admin.Status) {
	s.t.Helper()

	out, err := s.try("docker", "exec", s.tasks("health=healthy")[0], "/segue", "status", "-o", "json")
	if json.Unmarshal([]byte(out), &status) != nil {
		s.t.Fatalf("segue status printed %q, %v", out, err)
	}

	return status
}

// partition cuts the tasks off from each other for a time. Clients still reach them.
func (s *swarm) partition(tasks []string, d time.Duration) {
	s.t.Helper()

	nft := func(rules string) {
		for pid := range strings.FieldsSeq(s.run(append([]string{"docker", "inspect", "--format", "{{.State.Pid}}"}, tasks...)...)) {
			s.run("nsenter", "--target", pid, "--net", "nft", rules)
		}
	}

	nft(`add table inet partition; add chain inet partition peers { type filter hook input priority 0; };
		add rule inet partition peers iifname != "lo" th dport { 7946, 7947 } drop`)
	time.Sleep(d) // the length of the fault
	nft("delete table inet partition")
}
