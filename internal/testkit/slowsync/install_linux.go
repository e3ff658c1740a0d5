package slowsync

import (
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rereadEvery is the interval at which a suspended sync checks for a new delay.
const rereadEvery = 50 * time.Millisecond

// notification and response are struct seccomp_notif and struct seccomp_notif_resp; see seccomp_unotify(2).
type (
	notification struct {
		id uint64
		_  [72]byte
	}
	response struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// Install subjects this process to the [Disk] in its environment, if there is one.
func Install() error {
	file := os.Getenv(variable)
	if file == "" {
		return nil
	}

	listener, err := interceptSyncs()
	if err != nil {
		return fmt.Errorf("install a seccomp filter for syncs: %w", err)
	}

	go supervise(listener, file)

	return nil
}

// interceptSyncs makes the kernel suspend the syncs of all threads, and report them on the returned descriptor.
func interceptSyncs() (listener uintptr, err error) {
	const (
		ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		flags   = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	)

	runtime.LockOSThread() // the filter must come from the thread that has given up new privileges
	defer runtime.UnlockOSThread()

	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}

	code := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // seccomp_data.nr
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: ifEqual, K: unix.SYS_FSYNC, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}

	return control(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]})
}

// supervise resumes each suspended sync after the delay, until the process exits. A request to the kernel fails if a
// signal has interrupted the sync, which is then restarted and reported again.
func supervise(listener uintptr, file string) {
	for {
		var n notification
		if _, err := control(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, &n); err != nil {
			continue
		}

		go func() {
			awaitDelay(file)

			resume := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			_, _ = control(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, &resume)
		}()
	}
}

// awaitDelay sleeps for the time in file. A missing file means no delay.
func awaitDelay(file string) {
	for began := time.Now(); ; {
		text, _ := os.ReadFile(file) //nolint:gosec // the test has chosen the path
		delay, _ := time.ParseDuration(string(text))

		left := delay - time.Since(began)
		if left <= 0 {
			return
		}

		<-time.After(min(left, rereadEvery))
	}
}

// control makes a system call whose third argument is a structure.
func control[T any](call, first, second uintptr, third *T) (uintptr, error) {
	result, _, errno := unix.Syscall(call, first, second, uintptr(unsafe.Pointer(third))) //nolint:gosec // the kernel needs the address
	if errno != 0 {
		return 0, errno
	}

	return result, nil
}
