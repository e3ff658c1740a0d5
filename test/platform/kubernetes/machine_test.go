//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const cniPlugins = "/usr/lib/cni"

var machineCount atomic.Int64

// A machine is a Kubernetes node with its own network, mounts and processes.
type machine struct {
	number int
	name   string
	init   *exec.Cmd // nil while the power is off
}

func machineOf(number int) *machine {
	return &machine{number: number, name: fmt.Sprint("m", number)}
}

func (m *machine) dir() string    { return filepath.Join(work, "machines", m.name) }
func (m *machine) ip() string     { return fmt.Sprint("198.18.0.", 10+m.number) }
func (m *machine) mac() string    { return fmt.Sprintf("02:00:00:00:01:%02x", m.number) }
func (m *machine) subnet() string { return fmt.Sprintf("198.19.%d.0/24", m.number) }
func (m *machine) cgroup() string { return "/" + filepath.Base(work) + "/pods/" + m.name }

// A pool is a set of machines, each in a zone of its own.
type pool struct {
	name     string // the value of the pool's label and taint; empty for the shared machines
	machines []*machine
}

// newPool starts machines that the test may disturb. They run only pods that are installed with the pool's flags.
func newPool(t *testing.T, size int) pool {
	t.Helper()

	p, err := startPool(uniqueName(t), size)

	t.Cleanup(func() {
		for _, m := range p.machines {
			m.cutPower(t)
			m.deleteNode(t)
		}
	})
	fleettest.Must(t, err)

	return p
}

// flags returns Helm's flags that confine an installation to the pool.
func (p pool) flags() []string {
	return []string{"--set", "nodeSelector.pool=" + p.name + ",tolerations[0].key=pool,tolerations[0].value=" + p.name}
}

// machine returns the machine with the name of a node.
func (p pool) machine(name string) *machine {
	for _, m := range p.machines {
		if m.name == name {
			return m
		}
	}

	return nil
}

func startPool(name string, size int) (pool, error) {
	p := pool{name: name}

	for zone := range size {
		m := machineOf(int(machineCount.Add(1)))
		p.machines = append(p.machines, m)

		if err := errors.Join(m.configure(name, zone), m.boot()); err != nil {
			return p, err
		}
	}

	for _, m := range p.machines {
		if err := m.awaitReady(); err != nil {
			return p, err
		}
	}

	return p, nil
}

func (m *machine) configure(poolName string, zone int) error {
	labels, taints := fmt.Sprint("topology.kubernetes.io/zone=z", zone), ""
	if poolName != "" {
		labels += ",pool=" + poolName
		taints = fmt.Sprintf("{key: pool, value: %q, effect: NoSchedule}", poolName)
	}

	return errors.Join(
		createCgroup(m.cgroup()),
		// With a permanent entry, packets for a machine without power vanish, as in a cloud, and cause no ICMP error.
		ip("neigh add "+m.ip()+" lladdr "+m.mac()+" dev lan nud permanent", "route add "+m.subnet()+" via "+m.ip()),
		os.MkdirAll(filepath.Join(m.dir(), "log"), 0o755),
		writeFiles(m.dir(), map[string]string{
			"labels": labels,
			"cni/pods.conflist": fmt.Sprintf(`{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods",
"isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local", "subnet": %q, "dataDir": %q}}]}`, m.subnet(), m.dir()+"/addresses"),
			"containerd.toml": fmt.Sprintf(`version = 2
root = %q
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:1"
disable_hugetlb_controller = true
restrict_oom_score_adj = true
cni = {bin_dir = %q, conf_dir = %q}
`, filepath.Join(inMemory, m.name), cniPlugins, m.dir()+"/cni"),
			"kubelet.yaml": fmt.Sprintf(`apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupRoot: %s
clusterDNS: [%s]
registerWithTaints: [%s]
clusterDomain: cluster.local
resolvConf: ""
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
volumePluginDir: /var/lib/volume-plugins
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
`, m.cgroup(), controlIP, taints),
		}))
}

// boot starts the machine's first process, and connects its network.
func (m *machine) boot() error {
	cmd := self("machine", strconv.Itoa(m.number))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
	}

	connected, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	defer connected.Close()

	if err := cmd.Start(); err != nil {
		return fmt.Errorf("boot %s: %w", m.name, err)
	}

	m.init = cmd

	return ip(fmt.Sprintf("link add %s type veth peer eth0 address %s netns %d", m.name, m.mac(), cmd.Process.Pid),
		"link set "+m.name+" master lan up")
}

func (m *machine) awaitReady() error {
	return poller.Until(context.Background(), m.name+" is ready", func(ctx context.Context) error {
		node, err := get[struct {
			Status struct{ Conditions conditions }
		}](ctx, "/api/v1/nodes/"+m.name)
		if err == nil && !node.Status.Conditions.hold("Ready") {
			return fmt.Errorf("its conditions are %+v", node.Status.Conditions)
		}

		return err
	})
}

// cutPower stops the machine without sending a packet to its peers. Its disk keeps even the data that was not synced.
func (m *machine) cutPower(t *testing.T) {
	t.Helper()

	if m.init != nil {
		fleettest.Must(t, errors.Join(ip("link delete "+m.name), m.init.Process.Kill()))
		m.init.Wait()
		m.init = nil
	}
}

// restorePower boots the machine again, and waits until Kubernetes considers it ready.
func (m *machine) restorePower(t *testing.T) {
	t.Helper()
	fleettest.Must(t, m.boot())
	fleettest.Must(t, m.awaitReady())
}

// deleteNode removes the machine from the cluster, as a cloud's controller does with one that no longer exists.
func (m *machine) deleteNode(t *testing.T) {
	t.Helper()

	ctx := context.WithoutCancel(t.Context()) // the test's context is already canceled during cleanup

	if _, err := request(ctx, http.MethodDelete, "/api/v1/nodes/"+m.name, ""); err != nil && !errors.Is(err, errNotFound) {
		t.Error(err)
	}
}

// importImages loads an archive into a running machine.
func (m *machine) importImages(archive string) error {
	return importImages(fmt.Sprintf("/proc/%d/root", m.init.Process.Pid), archive)
}

func importImages(machineRoot, archive string) error {
	_, err := fleet.Output(context.Background(), fleet.Command{Args: []string{
		"ctr", "--address", machineRoot + "/run/containerd/containerd.sock", "--namespace", "k8s.io", "images", "import", archive,
	}})

	return err
}

// runMachine is the first process of a machine.
func runMachine(number string) error {
	n, err := strconv.Atoi(number)
	if err != nil {
		return err
	}

	m := machineOf(n)

	io.Copy(io.Discard, os.Stdin) // until eth0 exists

	if err := errors.Join(m.isolate(), daemon(m.dir(), "containerd", "--config=containerd.toml")); err != nil {
		return err
	}

	err = poller.Until(context.Background(), m.name+" has its images", func(context.Context) error { return importImages("", imageArchive) })
	if err != nil {
		return err
	}

	labels, err := os.ReadFile(filepath.Join(m.dir(), "labels"))
	if err != nil {
		return err
	}

	err = daemon(m.dir(), "kubelet", "--kubeconfig="+filepath.Join(work, "kubeconfig"), "--config=kubelet.yaml",
		"--root-dir="+filepath.Join(m.dir(), "kubelet"), "--node-ip="+m.ip(), "--node-labels="+string(labels))

	for err == nil || errors.Is(err, syscall.EINTR) {
		_, err = syscall.Wait4(-1, nil, 0, nil) // reaps the orphans of the namespace
	}

	return err
}

// isolate sets up the machine's namespaces from within.
func (m *machine) isolate() error {
	errs := []error{
		syscall.Sethostname([]byte(m.name)),
		mount("proc", "/proc", "proc", 0), mount("tmpfs", "/run", "tmpfs", 0), mount("tmpfs", "/var/lib", "tmpfs", 0),
		mount(filepath.Join(m.dir(), "log"), "/var/log", "", syscall.MS_BIND),
		mount("", "/", "", syscall.MS_REC|syscall.MS_SHARED),
		ip("link set lo up", "addr add "+m.ip()+"/24 dev eth0", "link set eth0 up", "route add default via "+controlIP),
	}

	// The kubelet would change these settings for the whole kernel, so it gets copies.
	for name := range strings.FieldsSeq("vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes") {
		setting, duplicate := "/proc/sys/"+name, "/run/"+filepath.Base(name)
		value, err := os.ReadFile(setting)
		errs = append(errs, err, os.WriteFile(duplicate, value, 0o644), mount(duplicate, setting, "", syscall.MS_BIND))
	}

	return errors.Join(errs...)
}
