//go:build netns && e2e

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// diskSize is that of a host's disk, for the log of raft and nothing else.
const diskSize = "48m"

// A host is a machine as far as a node can see: a network namespace with a
// loopback interface and one that leads to a wire, and a disk and a boot ID of its own. It ends
// with the test process, and leaves nothing behind.
type host struct {
	addr netip.Addr
	disk string   // directory; others see it empty
	net  *os.File // the namespaces
	mnt  *os.File
	link *os.File // the other end of its interface: a packet of IP for each read and write
}

// newHost makes one whose disk is at a new directory.
func newHost(t *testing.T, addr netip.Addr) *host {
	t.Helper()

	h := &host{addr: addr, disk: t.TempDir()}
	made := make(chan error)

	go func() {
		runtime.LockOSThread() // for good: the thread is in the namespaces, and ends with the goroutine

		made <- errors.Join(h.isolate(), h.connect())
	}()

	if err := <-made; err != nil {
		t.Fatalf("a host with a network and a disk of its own: %v. This test needs root and the device /dev/net/tun", err)
	}

	t.Cleanup(func() { _ = errors.Join(h.link.Close(), h.net.Close(), h.mnt.Close()) })

	return h
}

func (h *host) isolate() error {
	if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("new namespaces: %w", err)
	}

	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("keep mounts private: %w", err)
	}

	if err := unix.Mount("disk", h.disk, "tmpfs", 0, "mode=0700,size="+diskSize); err != nil {
		return fmt.Errorf("mount a disk: %w", err)
	}

	if err := h.identify(); err != nil {
		return fmt.Errorf("set a boot ID: %w", err)
	}

	var err, err2 error

	h.net, err = os.Open("/proc/thread-self/ns/net")
	h.mnt, err2 = os.Open("/proc/thread-self/ns/mnt")

	return errors.Join(err, err2, os.Mkdir(h.disk+"/tmp", 0o700), os.Mkdir(h.disk+"/data", 0o700))
}

// identify covers the kernel's boot ID in the host's mount namespace. All hosts would otherwise count as one machine.
func (h *host) identify() error {
	file := h.disk + "/boot_id"
	if err := os.WriteFile(file, []byte(h.bootID()+"\n"), 0o600); err != nil {
		return err
	}

	return unix.Mount(file, "/proc/sys/kernel/random/boot_id", "", unix.MS_BIND, "")
}

func (h *host) bootID() string { return fmt.Sprintf("00000000-0000-4000-8000-%012x", h.addr.AsSlice()) }

// connect sets up the interfaces.
func (h *host) connect() error {
	link, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("/dev/net/tun: %w", err)
	}

	sock, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(sock)

	address, up := h.addr.AsSlice(), func(r *unix.Ifreq) error { r.SetUint16(unix.IFF_UP | unix.IFF_RUNNING); return nil }

	for _, step := range []struct {
		fd     int
		device string
		what   uint
		value  func(*unix.Ifreq) error
	}{
		{link, "eth0", unix.TUNSETIFF, func(r *unix.Ifreq) error { r.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI); return nil }},
		{sock, "eth0", unix.SIOCSIFADDR, func(r *unix.Ifreq) error { return r.SetInet4Addr(address) }},
		{sock, "eth0", unix.SIOCSIFNETMASK, func(r *unix.Ifreq) error { return r.SetInet4Addr([]byte{255, 255, 255, 0}) }},
		{sock, "eth0", unix.SIOCSIFFLAGS, up},
		{sock, "lo", unix.SIOCSIFFLAGS, up},
	} {
		r, err := unix.NewIfreq(step.device)
		if err == nil {
			err = step.value(r)
		}

		if err == nil {
			err = unix.IoctlIfreq(step.fd, step.what, r)
		}

		if err != nil {
			return fmt.Errorf("set up %s, request %#x: %w", step.device, step.what, err)
		}
	}

	h.link = os.NewFile(uintptr(link), "link of "+h.addr.String())

	return nil
}

// inside calls f on a thread that is in the namespaces: sockets and processes that
// f makes belong to the host, and f sees its disk.
func (h *host) inside(f func() error) error {
	done := make(chan error, 1)

	go func() {
		runtime.LockOSThread() // for good, as in newHost

		err := errors.Join(
			unix.Unshare(unix.CLONE_FS), // threads share the root directory otherwise
			unix.Setns(int(h.mnt.Fd()), unix.CLONE_NEWNS), unix.Setns(int(h.net.Fd()), unix.CLONE_NEWNET),
		)
		if err == nil {
			err = f()
		}

		done <- err
	}()

	return <-done
}

// machine lets a node run there.
func (h *host) machine() machine {
	return machine{
		launch: h.inside,
		env:    []string{"TMPDIR=" + h.disk + "/tmp"}, // without the locks of the others it cannot know that one of them is dead
		dial: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = h.inside(func() error {
				conn, err = new(net.Dialer).DialContext(ctx, network, addr)

				return err
			})

			return conn, err
		},
	}
}
