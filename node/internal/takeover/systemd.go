package takeover

import (
	"errors"
	"fmt"
	"os"
	"strconv"
)

// firstFD is the first descriptor that systemd passes, see sd_listen_fds(3).
const firstFD = 3

// activate adopts the sockets from systemd's socket activation. Child processes do not inherit them.
func (s *Sockets) activate() error {
	pid, count := os.Getenv("LISTEN_PID"), os.Getenv("LISTEN_FDS")
	if pid != strconv.Itoa(os.Getpid()) {
		return nil
	}

	var errs []error
	for _, name := range [...]string{"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		errs = append(errs, os.Unsetenv(name))
	}

	n, err := strconv.Atoi(count)
	if err != nil || n < 0 || n > MaxSockets {
		return errors.Join(append(errs, fmt.Errorf("LISTEN_FDS is %q, want a number up to %d", count, MaxSockets))...)
	}

	for fd := firstFD; fd < firstFD+n; fd++ {
		ln, err := fromFile(os.NewFile(uintptr(fd), fmt.Sprintf("LISTEN_FDS %d", fd)))
		if err != nil {
			errs = append(errs, err)

			continue
		}

		s.inherited = append(s.inherited, inherited{inner: ln, index: -1})
	}

	return errors.Join(errs...)
}
