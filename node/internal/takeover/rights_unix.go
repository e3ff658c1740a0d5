//go:build linux || darwin

package takeover

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxPath is the longest path of a unix socket that all supported systems take.
const maxPath = 103

// rights is the control message that carries descriptors.
func rights(fds []int) []byte {
	if len(fds) == 0 {
		return nil
	}

	return unix.UnixRights(fds...)
}

// readRights reads into b, at least one byte, and takes the descriptors that
// come with it.
func readRights(conn *net.UnixConn, b []byte) (n int, files []*os.File, err error) {
	oob := make([]byte, unix.CmsgSpace(maxFiles*4))

	n, oobn, flags, _, err := conn.ReadMsgUnix(b, oob)
	if err != nil {
		return 0, nil, err
	}

	messages, err := unix.ParseSocketControlMessage(oob[:oobn])
	if err != nil {
		return 0, nil, fmt.Errorf("descriptors: %w", err)
	}

	for i := range messages {
		fds, err := unix.ParseUnixRights(&messages[i])
		if err != nil {
			continue // another type of control message, such as credentials
		}

		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "taken over"))
		}
	}

	if flags&unix.MSG_CTRUNC != 0 {
		return 0, nil, errors.Join(fmt.Errorf("more than %d descriptors", maxFiles), closeAll(files))
	}

	return n, files, nil
}

// duplicate returns another descriptor of a socket. It avoids os.File.Fd, which may change the blocking mode that
// all the socket's descriptors share.
func duplicate(c syscall.Conn) (int, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}

	var fd int

	var dup error

	err = raw.Control(func(old uintptr) { fd, dup = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	err = errors.Join(err, dup)
	if err != nil {
		return 0, fmt.Errorf("duplicate a descriptor: %w", err)
	}

	return fd, nil
}

func closeFDs(fds []int) {
	for _, fd := range fds {
		_ = unix.Close(fd)
	}
}

// ended reports whether the peer has closed an idle connection.
func ended(c syscall.Conn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return true
	}

	gone := true

	_ = raw.Control(func(fd uintptr) { // if Control fails, gone stays true
		n, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		gone = (err == nil && n == 0) || (err != nil && !errors.Is(err, unix.EAGAIN))
	})

	return gone
}

// hasCaller reports whether a connection waits to be accepted by a listener.
func hasCaller(ln syscall.Conn) (waits bool) {
	raw, err := ln.SyscallConn()
	if err != nil {
		return false
	}

	_ = raw.Control(func(fd uintptr) { // if Control fails, waits stays false
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		waits = err == nil && n > 0
	})

	return waits
}

// sameUser returns an error unless the peer runs as the same user as this process.
func sameUser(conn *net.UnixConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}

	var uid uint32

	var get error

	err = raw.Control(func(fd uintptr) { uid, get = peerUser(int(fd)) })
	err = errors.Join(err, get)
	if err != nil {
		return fmt.Errorf("get the peer's credentials: %w", err)
	}

	return allowed(uid, os.Geteuid())
}

// lockDirectory locks the directory of path. It reports false if another new process holds the lock.
func lockDirectory(path string) (io.Closer, bool, error) {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, false, fmt.Errorf("socket directory: %w", err)
	}

	err = unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return dir, true, nil
	}

	if errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.EINTR) {
		return nil, false, dir.Close()
	}

	return nil, false, errors.Join(fmt.Errorf("lock %s: %w", dir.Name(), err), dir.Close())
}
