package peeruser_test

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue/internal/net/peeruser"
)

func TestOnlyTheGivenUserAndRootPass(t *testing.T) {
	t.Parallel()

	user := cmp.Or(os.Geteuid(), 65534) // root passes always, so it opens the socket for another user
	dial := func(addr string) (net.Conn, error) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		if err := unix.Setfsuid(user); err != nil {
			return nil, err
		}
		defer unix.Setfsuid(os.Geteuid())

		return new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	}

	for _, addr := range loopbacks(t) {
		_, server := connect(t, addr, dial)
		if err := peeruser.Check(server, user); err != nil {
			t.Errorf("%s: %v", addr, err)
		}

		if err := peeruser.Check(server, user-1); err == nil || !strings.HasSuffix(err.Error(), fmt.Sprint("belongs to user ", user)) {
			t.Errorf("%s, for another user: %v", addr, err)
		}

		_, server = connect(t, addr, func(addr string) (net.Conn, error) { return new(net.Dialer).DialContext(t.Context(), "tcp", addr) })
		if err := peeruser.Check(server, user-1); (err == nil) != (os.Geteuid() == 0) {
			t.Errorf("%s, for user %d: %v", addr, os.Geteuid(), err)
		}
	}
}

// In a user namespace, the kernel reports every user outside it as 65534, so that ID identifies no user.
func TestOverflowUserDoesNotPassInAUserNamespace(t *testing.T) {
	t.Parallel()

	const overflow, inside = 65534, "PEERUSER_TEST_IN_NAMESPACE"

	if os.Getenv(inside) != "" {
		_, server := connect(t, "127.0.0.1:0", func(addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		})

		if err := peeruser.Check(server, overflow); err == nil || !strings.Contains(err.Error(), "user namespace") {
			t.Errorf("Check = %v, want an error that names the user namespace", err)
		}

		return
	}

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inside+"=yes")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWUSER, UidMappings: []syscall.SysProcIDMap{{ContainerID: overflow, HostID: os.Geteuid(), Size: 1}},
	}

	// A machine that forbids user namespaces starts no process.
	if out, err := cmd.CombinedOutput(); err != nil && cmd.Process != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestSocketThatIsBoundToTheDevicePasses(t *testing.T) {
	t.Parallel()

	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var unbound error

		err := c.Control(func(fd uintptr) { unbound = unix.BindToDevice(int(fd), "lo") })

		return errors.Join(err, unbound)
	}}

	for _, addr := range loopbacks(t) {
		_, server := connect(t, addr, func(addr string) (net.Conn, error) { return dialer.DialContext(t.Context(), "tcp", addr) })
		if err := peeruser.Check(server, os.Geteuid()); err != nil {
			t.Errorf("%s: %v", addr, err)
		}
	}
}
