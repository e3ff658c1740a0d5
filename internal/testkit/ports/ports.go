// Package ports finds free ports to pass to programs that will bind them later.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"syscall"
)

// Ports come from below the ephemeral range, so that no outgoing connection takes one before it is bound.
const (
	firstPort  = 17_000
	lastPort   = 32_000
	blockPorts = 20
	blockTries = 1000
)

var errNone = errors.New("no free ports on 127.0.0.1 between " + strconv.Itoa(firstPort) + " and " + strconv.Itoa(lastPort))

// reserved holds this process's blocks of ports. Listening on a block's first port claims the block against other
// processes that use this package.
var reserved struct {
	mu     sync.Mutex // guards the fields below
	blocks []net.Listener
	left   []string // addresses not handed out yet
}

// Free returns n loopback addresses whose ports are free for TCP and UDP. While this process lives, they are not
// returned again, here or in any other process.
func Free(n int) ([]string, error) {
	reserved.mu.Lock()
	defer reserved.mu.Unlock()

	var addrs []string

	last := errors.New("they are in use by other programs")

	for range blockTries {
		for ; len(addrs) < n && len(reserved.left) > 0; reserved.left = reserved.left[1:] {
			if addr := reserved.left[0]; free(addr) {
				addrs = append(addrs, addr)
			}
		}

		if len(addrs) == n {
			return addrs, nil
		}

		first := firstPort + blockPorts*rand.IntN((lastPort-firstPort)/blockPorts)

		l, err := net.Listen("tcp", address(first)) //nolint:noctx // binding a local port does not block
		if err != nil {
			last = err

			continue
		}

		reserved.blocks = append(reserved.blocks, l)

		for port := first + 1; port < first+blockPorts; port++ {
			reserved.left = append(reserved.left, address(port))
		}
	}

	return nil, fmt.Errorf("%w: %d are needed: %w", errNone, n, last)
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func free(addr string) bool {
	// A child forked while the sockets below are open would hold the port until its exec, so block forks. This is
	// done only on Linux: elsewhere package net takes ForkLock itself, and taking it twice could deadlock.
	if runtime.GOOS == "linux" {
		// On first use, package os forks without the lock to probe the kernel's features. Trigger that now.
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Release() // it cannot fail on Linux
		}

		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}

	l, err := net.Listen("tcp", addr) //nolint:noctx // binding a local port does not block
	if err != nil {
		return false
	}
	defer l.Close()

	c, err := net.ListenPacket("udp", addr) //nolint:noctx // binding a local port does not block
	if err != nil {
		return false
	}

	return c.Close() == nil
}
