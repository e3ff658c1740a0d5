package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/text/logqueue"
)

var errRunning = errors.New("node: Close was called on a running node; cancel the context of Run instead")

// Close releases the ports and the data directory of a node that was never run. The node
// cannot be run afterwards. Once [Node.Run] or Close has returned, Close does nothing, so
// it is safe to defer. It returns an error while the node is running.
func (n *Node) Close() error {
	if n.ran.Swap(true) {
		if n.released.Load() {
			return nil
		}

		return errRunning
	}

	defer n.released.Store(true)
	defer n.releaseDataDir(false)

	close(n.core.Lifecycle.Stopped)

	n.http.close()
	n.closeSockets()
	n.storage.Close()

	return n.cluster.Close()
}

var errRan = errors.New("node: Run or Close was already called; create a new node with New")

// Run joins the cluster and serves until ctx is done or an operator asks the node to leave,
// which also cancels a ctx from [Signals]. It then hands off its processes within
// Config.DrainTimeout, leaves the cluster, finishes the gateway's calls and returns nil. If other hosts remain and the
// shutdown loses state or has to leave it in Config.DataDir, it returns an error.
//
// It also returns an error after a fatal failure: the node's name is taken, its disk or a listener failed, or the
// cluster fenced it. A build whose [Config].Release belongs to another build may end before it joins, and is a release of
// its own at its next start on the same data directory.
//
// Handlers that are still running at the end are abandoned. The error names them, unless their
// processes were restored to the state before the stuck turn and have continued. Run may be called only once.
// After it returns, calls to processes fail with [segue.ErrStopping].
//
// While a node runs on the operating system's network, SIGHUP and SIGPIPE do not terminate the
// process. Before it returns, Run waits up to 2 seconds for queued log lines.
func (n *Node) Run(ctx context.Context) error {
	if err := n.beginDevelopment(ctx); err != nil {
		return errors.Join(err, n.Close())
	}

	if n.ran.Swap(true) {
		return errRan
	}

	defer n.released.Store(true)

	// A node on a simulated network does not touch the program's signals or file descriptors.
	if n.cfg.Network == nil {
		restore := surviveHangups()
		defer restore()

		n.spareFiles.reserve()
		defer n.spareFiles.release()
	}

	defer logqueue.Flush(n.logQueues...)

	ctx, release := withLeave(ctx)
	defer release()

	n.stopMu.Lock()
	n.leave = leaveFunc(ctx)
	n.stopMu.Unlock()

	return n.prepareRestart(ctx, n.run(ctx))
}

func (n *Node) run(ctx context.Context) error {
	// The components outlive ctx, because they serve calls and hand off state during the drain.
	base, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)

	n.stopMu.Lock()
	n.stop = stop
	n.stopMu.Unlock()

	// The HTTP servers stop before the components that their requests need.
	front, closeFront := context.WithCancel(base)
	defer closeFront()

	// The takeover loop ends before the drain, so that an older node on this machine, whose HTTP listeners this
	// node took over, can reclaim them.
	staying, leave := context.WithCancel(base)
	defer leave()

	var parts, ports sync.WaitGroup

	handlers := n.handlers() // created first, because the task that reloads the settings updates their tokens
	errs := make(chan error, len(n.core.Tasks())+len(handlers)+1)
	run := func(wg *sync.WaitGroup, ctx context.Context, what string, f func(context.Context) error) {
		wg.Go(func() {
			if err := f(ctx); err != nil {
				errs <- fmt.Errorf("%s: %w", what, err)
				stop(err)
			}
		})
	}

	for _, task := range n.core.Tasks() {
		run(&parts, base, task.Name, task.Run)
	}

	if n.sockets != nil {
		run(&parts, staying, "takeover", n.takeOver)
	}

	for ln, h := range handlers {
		run(&ports, front, "http", func(ctx context.Context) error { return n.serveHTTP(ctx, ln, h) })
	}

	var (
		by                 time.Time // the deadline of the drain
		undrained, unready error
	)

	select {
	case <-ctx.Done():
		n.spareFiles.release()

		unready = n.operate.Health.NeverReady()

		leave()

		by, undrained = n.drain(base)
	case <-base.Done():
	}

	close(n.closing)
	closeFront()
	ports.Wait()
	n.http.await(base, n.http.timeLeft())
	stop(nil)
	parts.Wait()
	close(n.core.Lifecycle.Stopped) // ends followers and watchers before the wait for slow handlers and hooks
	stuck := n.operate.Drainer.AwaitHandlers(by)
	retained := n.releaseState()
	close(errs)

	return runError(base, errs, errors.Join(undrained, unready, retained), stuck)
}

// drain hands off or saves the state, and returns the deadline of the stop. A node that has left has nothing to lose by a kill, so
// its open requests get the rest of that time. Their calls go to the new owners.
func (n *Node) drain(ctx context.Context) (by time.Time, err error) {
	by, err = n.operate.Drainer.Drain(ctx)

	if n.operate.Drainer.Left() {
		n.http.lingerUntil.Store(&by)

		if err := n.recordTakeover(handedOver); err != nil {
			n.log.WarnContext(ctx, "failed to record that this instance has handed over its state", "err", err)
		}
	}

	return by, err
}

// releaseState retains what only the memory of a stopped node has, and then closes its sockets and stores.
func (n *Node) releaseState() error {
	n.background.Wait()
	n.spareFiles.release()

	retained := n.storage.Retainer.Exit(n.operate.Drainer.Evidence())

	n.closeSockets()
	n.storage.Close()
	n.releaseDataDir(n.operate.Drainer.Left())

	return retained
}

// runError joins the errors of the components and of the shutdown with the cause for which base was canceled.
func runError(base context.Context, errs <-chan error, undrained, stuck error) error {
	var all []error
	for err := range errs {
		all = append(all, err)
	}

	err := errors.Join(append(all, undrained, stuck)...)

	// The cause comes first, because the other errors may be its consequences.
	if cause := context.Cause(base); cause != nil && !errors.Is(cause, context.Canceled) && !errors.Is(err, cause) {
		err = errors.Join(cause, err)
	}

	return err
}

// fatal ends the node at once.
func (n *Node) fatal(err error) {
	n.stopMu.Lock()
	stop := n.stop
	n.stopMu.Unlock()

	n.failing.Store(true)
	n.log.Error("fatal error; stopping the node", "err", err)

	if stop != nil {
		stop(err)
	}
}

// leaveKey is the key under which a context stores its own cancel function.
type leaveKey struct{}

// withLeave returns a context that the node can cancel when an operator asks it to leave. If ctx comes from
// [Signals], it already stores a cancel function, which is kept: the request then cancels the whole program's
// context, as SIGTERM does.
func withLeave(ctx context.Context) (context.Context, context.CancelFunc) {
	if leaveFunc(ctx) != nil {
		return context.WithCancel(ctx)
	}

	ctx, cancel := context.WithCancel(ctx)

	return context.WithValue(ctx, leaveKey{}, cancel), cancel
}

// leaveFunc returns the cancel function that [withLeave] stored in ctx, or nil.
func leaveFunc(ctx context.Context) context.CancelFunc {
	if leave, ok := ctx.Value(leaveKey{}).(context.CancelFunc); ok {
		return leave
	}

	return nil
}

// beginLeave begins the drain of a running node, as the end of Run's context does.
func (n *Node) beginLeave() {
	n.stopMu.Lock()
	leave := n.leave
	n.stopMu.Unlock()

	leave()
}
