package child

import (
	"os/exec"
	"syscall"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// Run starts a program, calls started with the result of the start, and waits for the program to exit.
func Run(cmd *exec.Cmd, started func(error)) error { return fleet.Run(cmd, started) }

// Apart returns the attributes of a process that gets no signals from the terminal. On Linux, the
// kernel kills it when the thread that started it ends.
func Apart() *syscall.SysProcAttr { return fleet.ProcAttr() }

// Kill kills a process and its descendants.
func Kill(pid int) error { return fleet.KillGroup(pid) }
