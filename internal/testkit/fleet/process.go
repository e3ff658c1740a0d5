package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// errorLines is how many lines of a log an error quotes.
const errorLines = 20

// A Process is one run of a program. It is safe for concurrent use.
type Process struct {
	Name          string
	LogFile       string   // shared by all processes of that name in the group
	Stdin, Stdout *os.File // nil without [Command.Pipes]

	os       *os.Process
	stopping atomic.Bool // its exit is expected
	exited   chan struct{}
	state    *os.ProcessState // valid once exited is closed
}

// PID returns the process ID.
func (p *Process) PID() int { return p.os.Pid }

// Signal sends a signal. It fails if the process has exited. After SIGTERM or SIGKILL, the exit is
// not reported to [Group.OnExit].
func (p *Process) Signal(s os.Signal) error {
	if s == syscall.SIGTERM || s == syscall.SIGKILL {
		p.stopping.Store(true)
	}

	if err := p.os.Signal(s); err != nil {
		return fmt.Errorf("signal %q to %s: %w", s, p.Name, err)
	}

	return nil
}

// Kill sends SIGKILL unless the process has exited, and waits for its exit.
func (p *Process) Kill() { _ = Kill(p) }

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Wait waits for the process to exit, and returns an error unless its exit status is want.
func (p *Process) Wait(ctx context.Context, want int) error {
	select {
	case <-p.exited:
	case <-ctx.Done():
		return fmt.Errorf("process %s has not exited: %w", p.Name, context.Cause(ctx))
	}

	if p.state.ExitCode() != want {
		return p.exitError()
	}

	return nil
}

// CPUTime waits for the process to exit, and returns the CPU time that it has used.
func (p *Process) CPUTime() time.Duration {
	<-p.exited

	return p.state.UserTime() + p.state.SystemTime()
}

func (p *Process) exitError() error {
	return fmt.Errorf("process %s exited unexpectedly (%v); its last log lines:\n%s", p.Name, p.state, p.Tail(errorLines))
}

// Log returns the content of the log, or the reason why it cannot be read.
func (p *Process) Log() string {
	text, err := os.ReadFile(p.LogFile)
	if err != nil {
		return err.Error()
	}

	return string(text)
}

// Tail returns the last n lines of the log.
func (p *Process) Tail(n int) string {
	lines := strings.Split(strings.TrimSpace(p.Log()), "\n")

	return strings.Join(lines[max(len(lines)-n, 0):], "\n")
}

// A Handle is a [Process] or a type that embeds one.
type Handle interface{ process() *Process }

func (p *Process) process() *Process { return p }

// Kill sends SIGKILL to all processes before it waits for any. It returns an error for those that
// had already exited.
func Kill[H Handle](all ...H) (err error) {
	for _, h := range all {
		err = errors.Join(err, h.process().Signal(syscall.SIGKILL))
	}

	for _, h := range all {
		<-h.process().exited
	}

	return err
}

// Stop sends SIGTERM to all processes before it waits for any. All must exit with status 0.
func Stop[H Handle](ctx context.Context, all ...H) (err error) {
	for _, h := range all {
		err = errors.Join(err, h.process().Signal(syscall.SIGTERM))
	}

	for _, h := range all {
		err = errors.Join(err, h.process().Wait(ctx, 0))
	}

	return err
}
