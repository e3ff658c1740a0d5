package takeover

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"syscall"
)

// firstFD is the first descriptor that systemd passes, see sd_listen_fds(3).
const firstFD = 3

// activated returns the sockets from systemd's socket activation. They stay open for a node that starts over in this process, but
// child processes do not inherit them.
var activated = sync.OnceValues(func() (files []*os.File, _ error) {
	pid, count := os.Getenv("LISTEN_PID"), os.Getenv("LISTEN_FDS")
	if pid != strconv.Itoa(os.Getpid()) {
		return nil, nil
	}

	var errs []error
	for _, name := range [...]string{"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		errs = append(errs, os.Unsetenv(name))
	}

	n, err := strconv.Atoi(count)
	if err != nil || n < 0 || n > MaxSockets {
		return nil, errors.Join(append(errs, fmt.Errorf("LISTEN_FDS is %q, want a number up to %d", count, MaxSockets))...)
	}

	for fd := firstFD; fd < firstFD+n; fd++ {
		syscall.CloseOnExec(fd)
		files = append(files, os.NewFile(uintptr(fd), fmt.Sprintf("LISTEN_FDS %d", fd)))
	}

	return files, errors.Join(errs...)
})

// activate adopts copies of the [activated] sockets.
func (s *Sockets) activate() error {
	files, failed := activated()

	for _, f := range files {
		if ln, err := listenerOf(f); err != nil {
			failed = errors.Join(failed, err)
		} else {
			s.inherited = append(s.inherited, inherited{inner: ln, index: -1})
		}
	}

	return failed
}
