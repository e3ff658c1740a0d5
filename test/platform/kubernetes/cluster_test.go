//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// The cluster uses the addresses that RFC 2544 reserves for tests. The tests run on the host of the control plane, which
// also routes between the machines. Its kube-proxy serves the Services for all of them.
const (
	controlIP = "198.18.0.1"
	apiServer = "https://" + controlIP + ":6443"
	services  = "198.18.128.0/24"
)

// oneThread saves a third of the CPU time of mostly idle Go programs, dozens of which share the host.
const oneThread = "GOMAXPROCS=1"

// patience bounds every wait. It is reached only when a test fails.
const patience = 6 * time.Minute

var (
	poller = fleet.Poller{Timeout: patience, Interval: time.Second}

	work       = os.Getenv(workVariable)
	bin        = filepath.Join(work, "bin")    // has kubectl, helm and segue
	inMemory   = filepath.Join(work, "memory") // a tmpfs
	adminToken = rand.Text()

	// Pods run on these three machines by default. No test may disturb them; see newPool.
	shared pool
)

// startCluster starts the control plane and the shared machines. They end with the test binary.
func startCluster() error {
	for _, step := range []func() error{prepareFiles, prepareNetwork, writeCredentials, startAPIServer, buildImages, awaitAPIServer} {
		if err := step(); err != nil {
			return err
		}
	}

	kubeconfig := "--kubeconfig=" + filepath.Join(work, "kubeconfig")

	err := errors.Join(
		daemon(work, "controllers", kubeconfig, "--leader-elect=false", "--secure-port=0", "--root-ca-file=certs/apiserver.crt"),
		daemon(work, "scheduler", kubeconfig, "--leader-elect=false", "--secure-port=0"),
		daemon(work, "coredns", "-conf", "Corefile"))
	if err != nil {
		return err
	}

	shared, err = startPool("", 3)
	if err != nil {
		return err
	}

	go keepPodLogs()

	// A kube-proxy needs a Node object, and the control plane has none.
	return daemon(work, "proxy", kubeconfig, "--hostname-override="+shared.machines[0].name,
		"--proxy-mode=nftables", "--conntrack-max-per-core=0", "--masquerade-all", "--oom-score-adj=0")
}

func prepareFiles() error {
	if err := mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE); err != nil {
		return err
	}

	tmp := filepath.Join(work, "tmp")

	errs := []error{
		os.MkdirAll(bin, 0o755), os.Mkdir(inMemory, 0o755), os.Mkdir(tmp, 0o755), os.Setenv("TMPDIR", tmp),
		mount("proc", "/proc", "proc", 0), mount("tmpfs", inMemory, "tmpfs", 0), mount("tmpfs", "/dev/shm", "tmpfs", 0),
		divideCPU(filepath.Base(work)),
	}

	for name := range strings.FieldsSeq("etcd coredns apiserver controllers scheduler proxy kubelet kubectl helm") {
		errs = append(errs, os.Symlink(os.Getenv(kubeVariable), filepath.Join(bin, name)))
	}

	return errors.Join(errs...)
}

func mount(source, target, kind string, flags uintptr) error {
	return os.NewSyscallError("mount "+target, syscall.Mount(source, target, kind, flags, ""))
}

func prepareNetwork() error {
	return errors.Join(
		sysctl("ipv4/ip_forward", "1"), sysctl("ipv4/conf/all/send_redirects", "0"), sysctl("ipv4/conf/default/send_redirects", "0"),
		ip("link set lo up",
			"link add lan address 02:00:00:00:00:01 type bridge",
			"addr add "+controlIP+"/24 dev lan",
			"link set lan up",
			"route add "+services+" dev lan"),
		sysctl("ipv4/conf/lan/send_redirects", "0"))
}

// sysctl changes a setting of the network namespace.
func sysctl(name, value string) error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }

func ip(commands ...string) error {
	cmd := exec.CommandContext(context.Background(), "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")

	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}

	return nil
}

func writeCredentials() error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}

	return writeFiles(work, map[string]string{
		"accounts.key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		"tokens":       adminToken + ",admin,admin,system:masters\n",
		"kubeconfig":   kubeconfigFor("default"),
		// The TTL and the cache time are those that kubeadm configures.
		"Corefile": fmt.Sprintf(".:53 {\n bind %s\n kubernetes cluster.local {\n  kubeconfig %s/kubeconfig\n  ttl 30\n }\n cache 30\n}\n", controlIP, work),
	})
}

func kubeconfigFor(namespace string) string {
	return fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: suite
contexts: [{name: suite, context: {cluster: suite, user: admin, namespace: %q}}]
users: [{name: admin, user: {token: %q}}]
clusters: [{name: suite, cluster: {server: %q, certificate-authority: %q}}]
`, namespace, adminToken, apiServer, filepath.Join(work, "certs", "apiserver.crt"))
}

func writeFiles(dir string, files map[string]string) error {
	var errs []error

	for name, content := range files {
		path := filepath.Join(dir, name)
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o600))
	}

	return errors.Join(errs...)
}

func startAPIServer() error {
	return errors.Join(
		daemon(work, "etcd", "--data-dir="+filepath.Join(inMemory, "etcd")),
		daemon(work, "apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=certs", "--advertise-address="+controlIP,
			"--token-auth-file=tokens", "--service-cluster-ip-range="+services, "--kubelet-preferred-address-types=InternalIP",
			"--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key",
			"--service-account-issuer=https://kubernetes.default.svc"))
}

func awaitAPIServer() error {
	return poller.Until(context.Background(), "the API server is ready", func(ctx context.Context) error {
		_, err := request(ctx, http.MethodGet, "/readyz", "")

		return err
	})
}

// daemon starts a program of the module kube, or else of the host, in a directory that also gets its log.
func daemon(dir, name string, args ...string) error {
	log, err := os.OpenFile(filepath.Join(dir, name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()

	if path := filepath.Join(bin, name); exists(path) {
		name = path
	}

	cmd := exec.CommandContext(context.Background(), name, args...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "GOGC=200", oneThread}
	cmd.Stdout, cmd.Stderr = log, log

	return cmd.Start()
}
