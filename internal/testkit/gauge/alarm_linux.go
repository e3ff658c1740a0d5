package gauge

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// An alarm uses a timerfd to wake one goroutine within about 50 microseconds of the requested time. Go's timers
// have a resolution of one millisecond in an idle program. Sleeping in a system call is precise, but makes the
// runtime hand the sleeper's processor to another thread, which costs a tenth of a CPU at 1,000 sleeps a second.
type alarm struct {
	fd   int
	file *os.File // wraps fd, so that a read blocks no thread; nil if timerfd is unavailable
}

func newAlarm() alarm {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return alarm{}
	}

	return alarm{fd: fd, file: os.NewFile(uintptr(fd), "timer")}
}

// sleep returns after about d, which is positive.
func (a alarm) sleep(d time.Duration) {
	if a.file != nil && unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}, nil) == nil {
		var expired [8]byte
		if _, err := a.file.Read(expired[:]); err == nil {
			return
		}
	}

	time.Sleep(d)
}

func (a alarm) close() { _ = a.file.Close() }
