package node

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// Signals returns a context that is canceled by the first SIGTERM or SIGINT, or when an
// operator asks the node to leave, so that [Node.Run] drains and returns. A second signal,
// or SIGQUIT at any time, exits the process immediately with status 1. SIGHUP and SIGPIPE
// no longer terminate the process; for the former, see [LoadConfig].
func Signals(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := withLeave(ctx)
	ch := make(chan os.Signal, 2)
	signal.Notify(ch, syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT)
	surviveHangups()

	go func() {
		if s := <-ch; s != syscall.SIGQUIT {
			cancel()
			<-ch
		}

		os.Exit(1) //nolint:forbidigo // the operator asked for an immediate exit
	}()

	return ctx, cancel
}

// surviveHangups keeps a closed terminal (SIGHUP) or a closed pipe at stdout or stderr (SIGPIPE) from
// ending the process, until restore is called. Unlike [signal.Ignore], it affects neither the program's
// own handlers nor child processes.
func surviveHangups() (restore func()) {
	unread := make(chan os.Signal, 1)
	signal.Notify(unread, syscall.SIGHUP, syscall.SIGPIPE)

	return func() { signal.Stop(unread) }
}
