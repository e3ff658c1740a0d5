package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// outputDelay limits the wait for descendants that keep the output of an exited command open.
const outputDelay = 10 * time.Second

// A Command describes a process.
type Command struct {
	Args     []string   // the program and its arguments. Required.
	Path     string     // the executable. Default: Args[0].
	Dir      string     // the working directory. Default: the current directory.
	Env      []string   // additions to this program's environment; the last value of a name counts
	CleanEnv bool       // Env is the whole environment
	Files    []*os.File // inherited as descriptors 3 and up

	// The remaining fields apply only to [Group.Start].

	Pipes  bool     // connects [Process.Stdin] and [Process.Stdout]
	Stderr *os.File // Default: the process's log.

	// Launch calls run in the setting that the process should inherit, such as a thread in another network
	// namespace. Run returns when the process has exited. Default: run is called directly.
	Launch func(run func() error) error
}

func (c *Command) cmd() *exec.Cmd {
	cmd := exec.Command(cmp.Or(c.Path, c.Args[0])) //nolint:noctx // callers stop the command by killing its process group
	cmd.Args = c.Args
	cmd.Dir = c.Dir
	cmd.ExtraFiles = c.Files

	if c.CleanEnv {
		cmd.Env = []string{}
	}

	cmd.Env = append(cmd.Environ(), c.Env...)

	return cmd
}

// Output runs a command to its end and returns its standard output without surrounding space. An
// error contains all that it printed. The end of ctx kills the command and its descendants.
func Output(ctx context.Context, c Command) (string, error) {
	var stdout, stderr strings.Builder

	cmd := c.cmd()
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = outputDelay

	release := func() bool { return true }
	defer func() { release() }()

	err := Run(cmd, func(err error) {
		if err == nil {
			release = context.AfterFunc(ctx, func() { _ = KillGroup(cmd.Process.Pid) }) // it may have exited
		}
	})
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(c.Args, " "), cmp.Or(context.Cause(ctx), err), &stdout, &stderr)
	}

	return strings.TrimSpace(stdout.String()), nil
}

// Run starts a program that dies with this one, calls started with the result of the start, and
// waits for the program to exit.
func Run(cmd *exec.Cmd, started func(error)) error {
	runtime.LockOSThread() // on Linux, the child is killed when the thread that started it ends
	defer runtime.UnlockOSThread()

	cmd.SysProcAttr = ProcAttr()

	if err := cmd.Start(); err != nil {
		err = fmt.Errorf("start: %w", err)
		started(err)

		return err
	}

	release, err := guard(cmd.Process.Pid)
	if err != nil {
		err = errors.Join(fmt.Errorf("guard: %w", err), KillGroup(cmd.Process.Pid))
	}
	defer release()

	started(err)

	return cmd.Wait()
}

// KillGroup kills a process that was started with [ProcAttr], and the rest of its process group.
func KillGroup(pid int) error {
	if err := syscall.Kill(-pid, syscall.SIGKILL); err != nil {
		return fmt.Errorf("kill process %d: %w", pid, err)
	}

	return nil
}
