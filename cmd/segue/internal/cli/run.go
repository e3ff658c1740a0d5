package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// Run executes a command line and returns its exit code. SIGINT or SIGTERM cancels the command.
func Run(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	context.AfterFunc(ctx, stop) // a second signal ends the program at once

	return newApp().run(ctx, args)
}

// run carries out one command line and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	root := newRoot(a)
	normalizeFlags(root)
	root.SetArgs(args)

	cmd, err := root.ExecuteContextC(ctx)

	return a.report(ctx, cmd, err)
}
