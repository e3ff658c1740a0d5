package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A Group is a set of processes that end together. It is not safe for concurrent use.
type Group struct {
	LogDir string      // Required.
	OnExit func(error) // if set, is called on another goroutine when a process exits unexpectedly

	all []*Process
}

// Supervise calls f with a new group and closes it. If a process exits unexpectedly, the context of f is canceled.
// If f then fails, Supervise returns that exit instead of the error of f.
func Supervise(ctx context.Context, logDir string, f func(context.Context, *Group) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	g := &Group{LogDir: logDir, OnExit: cancel}
	defer g.Close()

	if err := f(ctx, g); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}

	return nil
}

// Start starts a process. Its output goes to LogDir/NAME.log, which the group's processes with the same name
// share. When it exits, its descendants are killed.
func (g *Group) Start(name string, c Command) (*Process, error) {
	p := &Process{Name: name, LogFile: filepath.Join(g.LogDir, name+".log"), exited: make(chan struct{})}

	mode := os.O_CREATE | os.O_WRONLY | os.O_APPEND
	if !slices.ContainsFunc(g.all, func(earlier *Process) bool { return earlier.Name == name }) {
		mode |= os.O_TRUNC
	}

	log, err := os.OpenFile(p.LogFile, mode, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the log of %s: %w", name, err)
	}
	defer log.Close()

	cmd := c.cmd()
	cmd.Stdout, cmd.Stderr = log, cmp.Or(c.Stderr, log)

	if c.Pipes {
		stdin, toStdin, inErr := os.Pipe()
		fromStdout, stdout, outErr := os.Pipe()
		cmd.Stdin = stdin
		cmd.Stdout = stdout
		p.Stdin = toStdin
		p.Stdout = fromStdout
		err = errors.Join(inErr, outErr)

		defer closeAll(stdin, stdout) // the process has its own copies
	}

	if err == nil {
		err = g.launch(p, cmd, c.Launch)
	}

	if err != nil {
		closeAll(p.Stdin, p.Stdout)

		return nil, fmt.Errorf("process %s: %w", name, err)
	}

	g.all = append(g.all, p)

	return p, nil
}

// launch returns once the process has started. It leaves a goroutine that waits for the process to exit.
func (g *Group) launch(p *Process, cmd *exec.Cmd, launcher func(run func() error) error) error {
	if launcher == nil {
		launcher = func(run func() error) error { return run() }
	}

	started := make(chan error, 1)

	go func() {
		defer close(p.exited)

		err := launcher(func() error {
			return Run(cmd, func(err error) {
				p.os = cmd.Process
				started <- err
			})
		})
		if p.os == nil {
			started <- err // the launcher may have failed before the start

			return
		}

		p.state = cmd.ProcessState
		_ = KillGroup(p.PID()) // usually it has no descendants

		if g.OnExit != nil && !p.stopping.Load() {
			g.OnExit(p.exitError())
		}
	}()

	return <-started
}

// Close kills the processes that still run and waits for them.
func (g *Group) Close() {
	_ = Kill(g.all...) // some have exited

	for _, p := range g.all {
		closeAll(p.Stdin, p.Stdout)
	}
}

func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close() // it may be nil or closed
	}
}

// Tails returns the last n lines of every log.
func (g *Group) Tails(n int) string {
	var text strings.Builder

	seen := map[string]bool{}

	for _, p := range g.all {
		if !seen[p.Name] {
			seen[p.Name] = true
			fmt.Fprintf(&text, "end of the log of %s:\n%s\n", p.Name, p.Tail(n))
		}
	}

	return text.String()
}
