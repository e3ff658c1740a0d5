//go:build unix && !linux

package fleet

import (
	"fmt"
	"os/exec"
	"strconv"
	"syscall"
)

// ProcAttr returns the attributes of a process that leads its own process group, so that it gets no
// signals from the terminal.
func ProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// guard starts a shell that kills the process pid if this program dies. The shell detects that by the end of its
// standard input. Call release after the process has exited.
func guard(pid int) (release func(), err error) {
	const script = `read line || kill -9 "$1"`

	sh := exec.Command("/bin/sh", "-c", script, "sh", strconv.Itoa(pid)) //nolint:noctx // the shell exits when its stdin closes
	sh.SysProcAttr = ProcAttr()

	in, err := sh.StdinPipe()
	if err == nil {
		err = sh.Start()
	}

	if err != nil {
		return func() {}, fmt.Errorf("start a shell: %w", err)
	}

	return func() {
		_, _ = in.Write([]byte("\n")) // tells the shell to exit without killing; fails only if it has already exited
		_ = sh.Wait()
	}, nil
}
