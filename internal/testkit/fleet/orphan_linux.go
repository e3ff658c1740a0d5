package fleet

import "syscall"

// ProcAttr returns the attributes of a process that leads its own process group, so that it gets no
// signals from the terminal. The kernel kills it when the thread that started it ends.
func ProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// guard does nothing: see ProcAttr.
func guard(int) (release func(), err error) { return func() {}, nil }
