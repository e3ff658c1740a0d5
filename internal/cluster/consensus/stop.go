package consensus

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Limits on how long Run waits during shutdown.
const (
	drainLimit  = time.Second      // for calls that have begun
	stopLimit   = 10 * time.Second // for Raft's shutdown; exceeded only if the state machine hangs
	failedLimit = time.Second      // for raft after the store has failed
)

// drain rejects new calls and waits for pending ones, because Raft may never answer them after its shutdown. If
// they do not finish within drainLimit, drain disconnects the node. It then loses leadership when the leader lease
// expires, and the calls end with an unknown outcome.
func (r *Raft) drain(l *link) {
	r.mu.Lock()

	quiet := make(chan struct{})

	r.phase, r.quiet = draining, quiet
	if r.calls == 0 {
		close(quiet)
		r.quiet = nil
	}
	r.mu.Unlock()
	r.leaderSignal.broadcast()

	if !r.await(quiet, drainLimit) {
		l.cut()
		r.await(quiet, 2*r.cfg.Timing.LeaderLease+drainLimit)
	}
}

// await waits for c, for at most d or until the store has failed.
func (r *Raft) await(c <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()

	select {
	case <-c:
		return true
	case <-timer.C:
	case <-r.cfg.Store.failed():
	}

	return false
}

// shutdown ends raft and then its transport.
func shutdown(node *raft.Raft, l *link, trans *raft.NetworkTransport, s *Store) error {
	ended := make(chan struct{})
	future := node.Shutdown()

	l.cut() // so that Raft does not wait for its peers' responses

	go func() {
		defer close(ended)

		_ = future.Error() // the error is always nil
	}()

	timer := time.NewTimer(stopLimit)
	defer timer.Stop()

	var err error

	select {
	case <-ended:
	case <-timer.C:
		err = fmt.Errorf("consensus: stop: Raft did not shut down within %v: the state machine is stuck", stopLimit)
	case <-s.failed():
		timer.Reset(failedLimit)

		select {
		case <-ended:
		case <-timer.C: // Raft is stuck on the disk
		}
	}

	return errors.Join(err, closeTransport(l, trans, failedLimit))
}

// closeTransport closes the transport and waits until Raft has released all connections.
func closeTransport(l *link, trans *raft.NetworkTransport, limit time.Duration) error {
	trans.CloseStreams()

	err := trans.Close()
	if err != nil {
		err = fmt.Errorf("close the transport: %w", err)
	}

	timer := time.NewTimer(limit)
	defer timer.Stop()

	select {
	case <-l.idle:
		return err
	case <-timer.C:
		return errors.Join(err, fmt.Errorf("connections are still in use by Raft after %v", limit))
	}
}
