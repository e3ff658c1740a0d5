//go:build e2e && linux

package overload_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const defaultLimitMiB = 192

// confine fails the test if a process exceeds the memory limit. If the test may create a cgroup, the kernel also enforces the limit.
func confine(tb testing.TB, p *fleet.Process, limitMiB int) {
	tb.Helper()

	group, err := joinCgroup(p.PID(), "memory", map[string]int{"memory.limit_in_bytes": limitMiB << 20})
	if err != nil {
		tb.Logf("the limit of %s is only sampled: %v", p.Name, err)
	}

	peak := make(chan int, 1)

	go func() {
		most := 0
		for ; p.Running(); time.Sleep(20 * time.Millisecond) {
			most = max(most, numberAfter(fmt.Sprintf("/proc/%d/status", p.PID()), "RssAnon:")>>10)
		}

		peak <- most
	}()

	tb.Cleanup(func() {
		p.Kill()

		mib := <-peak
		tb.Logf("%s peaked at %d MiB", p.Name, mib)

		if mib > limitMiB || numberAfter(filepath.Join(group, "memory.oom_control"), "oom_kill ") > 0 {
			tb.Errorf("%s exceeded %d MiB", p.Name, limitMiB)
		}

		os.Remove(group)
	})
}

// joinCgroup moves a process into a new cgroup (v1) below that of the test, and returns its directory.
func joinCgroup(pid int, controller string, settings map[string]int) (string, error) {
	groups, _ := os.ReadFile("/proc/self/cgroup")

	own := regexp.MustCompile(`[:,]` + controller + `(?:,\w+)*:(.*)`).FindSubmatch(groups)
	if own == nil {
		return "", fmt.Errorf("no %s controller of cgroup v1", controller)
	}

	dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup", controller, string(own[1])), "segue-overload")
	if err != nil {
		return "", err
	}

	set := func(name string, value int) error {
		return os.WriteFile(filepath.Join(dir, name), []byte(strconv.Itoa(value)), 0o600)
	}

	for name, value := range settings {
		err = errors.Join(err, set(name, value))
	}

	return dir, errors.Join(err, set("cgroup.procs", pid))
}

// numberAfter returns the number that follows a label in a file, or 0 if the file or the label is missing.
func numberAfter(file, label string) (n int) {
	text, _ := os.ReadFile(file)
	_, rest, _ := strings.Cut(string(text), label)
	fmt.Sscan(rest, &n)

	return n
}
