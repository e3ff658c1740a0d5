package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// Run participates in Raft until ctx is done or the store fails. It gives pending calls a second to complete, and
// then ends them with an unknown outcome. It waits for its goroutines, but abandons a shutdown of Raft that hangs.
// It does not transfer leadership: call [Raft.TransferTo] first.
//
// It returns nil when ctx is done, an error that matches [ErrDisk], [ErrStalled] or
// [ErrDamaged] if the store failed, and another error if Raft rejects the store. It may be
// called only once.
func (r *Raft) Run(ctx context.Context) error {
	if !r.begin() {
		return errors.New("consensus: Run was already called")
	}

	dialCtx, hangUp := context.WithCancel(context.WithoutCancel(ctx)) // pending calls still dial after ctx is done
	defer hangUp()

	l := newLink(r.self, r.cfg.Listener, func(id segue.NodeID, timeout time.Duration) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(dialCtx, timeout)
		defer cancel()

		return r.cfg.Dial(ctx, id)
	})
	trans := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: l, MaxPool: maxPool, MaxRPCsInFlight: maxInFlight, Timeout: ioTimeout,
		Logger: newLogBridge(r.cfg.Logger, "raft transport"),
	})

	stored := r.Timeline()
	h := newCommitNotifier(trans, r)
	log := &resettableLog{LogStore: r.cfg.Store.raftLogs()}

	node, err := r.start(log, &retryTransport{
		NetworkTransport: trans, link: l, notifier: h, away: &r.away, guard: &r.guard,
		wanted: r.wanted, resigns: r.resigns, abstains: r.abstains, depose: r.depose, inbox: r.inbox,
		campaigner: &campaigner{r: r, link: l, trans: trans},
	})
	if err != nil {
		r.setPhase(stopped, nil)

		return fmt.Errorf("consensus: start: %w", errors.Join(err, closeTransport(l, trans, failedLimit)))
	}

	if d := r.cfg.Store.disk; d != nil {
		d.holdsState = r.cfg.HoldsState
		d.node.Store(node)
	}

	node.RegisterObserver(raft.NewObserver(nil, false, r.observe))
	r.setPhase(running, node)

	if err := electSole(node, serverID(r.self)); err != nil {
		r.cfg.Logger.WarnContext(ctx, "sole voter is delaying its election", "error", err)
	}

	var helpers sync.WaitGroup

	helpers.Go(func() { r.forward(node, log, trans.Consumer(), l.stopped) })
	helpers.Go(func() { h.run(l.stopped) })
	helpers.Go(func() { r.tidy(l, h) })
	helpers.Go(func() { r.yieldWhenSlow(dialCtx, trans) })

	saved := make(chan struct{})

	go func() {
		defer close(saved)

		r.saveTimeline(stored, r.ended)
	}()

	select {
	case <-ctx.Done():
	case <-r.cfg.Store.failed():
	}

	r.drain(l)
	hangUp()

	err = shutdown(node, l, trans, r.cfg.Store)
	close(r.ended)
	r.await(saved, drainLimit) // a stalled disk must not block the stop
	helpers.Wait()
	r.setPhase(stopped, nil)

	return errors.Join(r.cfg.Store.failure(), err)
}

// begin reports whether this is the first call of Run. It waits for a concurrent Bootstrap to finish writing to
// the store.
func (r *Raft) begin() bool {
	for {
		founded := r.leaderSignal.next()

		switch r.advance(idle, starting) {
		case idle:
			return true
		case founding:
			<-founded
		case starting, running, draining, stopped:
			return false
		}
	}
}

// advance sets the phase to the value to if it currently equals from. It returns the previous phase.
func (r *Raft) advance(from, to phase) phase {
	r.mu.Lock()
	defer r.mu.Unlock()

	was := r.phase
	if was == from {
		r.phase = to
	}

	return was
}

func (r *Raft) setPhase(p phase, node *raft.Raft) {
	r.mu.Lock()
	r.phase, r.node = p, node
	r.mu.Unlock()

	r.leaderSignal.broadcast()
}

// observe is called by raft for everything that happens; it must not block.
func (r *Raft) observe(o *raft.Observation) bool {
	switch o.Data.(type) {
	case raft.LeaderObservation, raft.RaftState:
		r.leaderSignal.broadcast()
	}

	return false // the observer has no channel to deliver to
}

// start creates the Raft instance from the store. It uses a separate goroutine, because a failing store ends the
// calling goroutine with runtime.Goexit (see [strict]). If the stored data makes Raft panic, start returns an
// error.
func (r *Raft) start(log raft.LogStore, trans raft.Transport) (*raft.Raft, error) {
	type outcome struct {
		node *raft.Raft
		err  error
	}

	ended := make(chan outcome, 1)

	go func() {
		out := outcome{err: errors.New("the store failed")}

		defer func() {
			if p := recover(); p != nil {
				out.err = fmt.Errorf("the store was rejected by Raft: %v", p)
			}
			ended <- out
		}()

		s := r.cfg.Store
		out.node, out.err = raft.NewRaft(r.cfg.raftConfig(), r.fsm, log, s.raftStable(), s.raftSnapshots(), trans)
	}()

	select {
	case out := <-ended:
		if failure := r.cfg.Store.failure(); failure != nil && out.node == nil {
			return nil, failure
		}

		return out.node, out.err
	case <-r.cfg.Store.failed(): // the goroutine may be stuck on the disk
		return nil, r.cfg.Store.failure()
	}
}
