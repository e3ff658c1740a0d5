//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The test binary runs in several roles, each started by the one before: the launcher, the janitor, the tests, and the
// first process of each machine. These variables pass on what they need.
const (
	roleVariable = "KUBERNETES_SUITE_ROLE"
	kubeVariable = "KUBERNETES_SUITE_KUBE" // the binary of the module kube
	workVariable = "KUBERNETES_SUITE_WORK" // the directory of the run, whose cgroup has the same name
)

// runPrefix and the janitor's process ID form the name of a run.
const runPrefix = "segue-kubernetes-"

// root is the directory of Segue's sources.
var root, _ = filepath.Abs("../../..")

func TestMain(m *testing.M) {
	var err error

	switch os.Getenv(roleVariable) {
	case "":
		err = launch()
	case "janitor":
		err = superviseRun()
	case "tests":
		err = runTests(m)
	case "machine":
		err = runMachine(os.Args[1])
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// self returns the command that runs the test binary in a role.
func self(role string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(context.Background(), "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), roleVariable+"="+role)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr

	return cmd
}

// launch performs the steps that need the host's network, and then starts the janitor and waits for it.
func launch() error {
	if err := checkHost(); err != nil {
		return err
	}

	kube, err := buildKube()
	if err != nil {
		return err
	}

	if err := downloadModules(); err != nil {
		return err
	}

	janitor := self("janitor", os.Args[1:]...)
	janitor.Env = append(janitor.Env, kubeVariable+"="+kube)
	janitor.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a signal to the launcher's group must not prevent the cleanup

	lifeline, err := janitor.StdinPipe()
	if err != nil {
		return err
	}
	defer lifeline.Close()

	return janitor.Run()
}

func checkHost() error {
	var errs []error

	if os.Geteuid() != 0 {
		errs = append(errs, errors.New("the suite needs root, to create namespaces and cgroups"))
	}

	for program, debian := range map[string]string{
		"busybox": "busybox-static", "containerd": "containerd", "ctr": "containerd", "ip": "iproute2", "nft": "nftables",
		"curl": "curl", "runc": "runc", cniPlugins + "/bridge": "containernetworking-plugins",
	} {
		if _, err := exec.LookPath(program); err != nil {
			errs = append(errs, fmt.Errorf("%s is not installed (on Debian: apt-get install %s)", program, debian))
		}
	}

	return errors.Join(errs...)
}

// superviseRun is the janitor: it runs the tests in new namespaces, and cleans up after them. The end of standard input means
// that the launcher was killed.
func superviseRun() error {
	runtime.LockOSThread() // the tests are killed when this thread ends

	name := runPrefix + strconv.Itoa(os.Getpid())

	tests := self("tests", os.Args[1:]...)
	tests.Env = append(tests.Env, workVariable+"="+filepath.Join(os.TempDir(), name))
	tests.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL,
	}

	removeAbandonedRuns()

	if err := tests.Start(); err != nil {
		return fmt.Errorf("create namespaces: %w", err)
	}

	go func() {
		io.Copy(io.Discard, os.Stdin)
		tests.Process.Kill() // the kernel kills all other processes of its namespace
	}()

	return errors.Join(tests.Wait(), removeRun(name))
}

func removeRun(name string) error {
	return errors.Join(removeCgroup(name), os.RemoveAll(filepath.Join(os.TempDir(), name)))
}

// removeAbandonedRuns cleans up after janitors that were killed themselves.
func removeAbandonedRuns() {
	dirs, _ := filepath.Glob(filepath.Join(os.TempDir(), runPrefix+"*"))

	for _, dir := range dirs {
		name := filepath.Base(dir)

		pid, err := strconv.Atoi(strings.TrimPrefix(name, runPrefix))
		if err == nil && (pid == os.Getpid() || errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)) {
			removeRun(name)
		}
	}
}

func runTests(m *testing.M) error {
	if err := startCluster(); err != nil {
		dir := filepath.Join(root, "dist", "kubernetes", "cluster")

		return errors.Join(fmt.Errorf("start the cluster, whose logs are in %s: %w", dir, err), os.RemoveAll(dir), saveClusterLogs(dir))
	}

	m.Run() // its result becomes the exit status

	return nil
}
