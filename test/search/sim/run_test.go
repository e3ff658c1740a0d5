//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"sync"
	"time"
)

// recovery bounds the time from the last fault to a healthy cluster, in addition to the fencing timeout.
const (
	recovery = 30 * time.Second
	steady   = time.Second
)

// play runs a plan to its end, or to the first violation.
func (w *world) play(ctx context.Context) {
	for _, s := range w.servers {
		s.start()
	}

	took, err := w.within(ctx, w.plan.formation, w.settled)
	if err != nil {
		w.violate("no cluster after %v: %v", took, err)

		return
	}

	w.formed, w.formedAfter = true, took

	if w.plan.idle != nil {
		if err := w.plan.idle(ctx, w); err != nil {
			w.violate("%v", err)

			return
		}
	}

	var clients sync.WaitGroup

	calling, stop := context.WithCancel(ctx)
	defer clients.Wait()
	defer stop()

	for i := range w.plan.clients {
		clients.Go(func() { w.history.client(calling, uint64(i)+2) })
	}

	for i, x := range w.plan.rounds {
		w.note("", "round begins", "number", i+1)
		w.round(ctx, x)

		if w.violated() {
			return
		}
	}
}

// round injects the faults of a round, and then waits until the cluster is healthy.
func (w *world) round(ctx context.Context, x round) {
	var faults sync.WaitGroup

	for _, f := range x.faults {
		faults.Go(func() {
			time.Sleep(f.at)
			w.strike(ctx, f)
		})
	}

	if x.script != nil {
		if err := x.script(ctx, w); err != nil {
			w.violate("%v", err)
		}
	}

	faults.Wait()

	for _, s := range w.servers {
		s.start() // the node may have exited because it was fenced
	}

	w.note("", "all faults are over")

	limit := w.plan.fence + recovery

	since := time.Time{}

	took, err := w.within(ctx, limit, func(ctx context.Context) error {
		for _, s := range w.servers {
			s.start()
		}

		err := w.settled(ctx)

		switch {
		case err != nil:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		}

		if err == nil && time.Since(since) < steady { // a node may learn only now that it was fenced
			err = errors.New("the cluster has only just become healthy")
		}

		return err
	})
	if err != nil {
		w.violate("the cluster is unhealthy %v after the last fault: %v", limit, err)

		return
	}

	w.mu.Lock()
	w.well = append(w.well, took-steady)
	w.mu.Unlock()

	for i := range w.servers {
		run := w.servers[(len(w.well)+i)%len(w.servers)].current()
		if run == nil {
			continue
		}

		if err := w.audit(ctx, run); err == nil || !run.Returned() { // the node may learn only now that it was fenced
			if err != nil {
				w.violate("the audit after the faults failed: %v", err)
			}

			return
		}
	}
}

// audit checks through one node that no state is missing.
func (w *world) audit(ctx context.Context, run *run) error {
	ctx, cancel := context.WithTimeout(ctx, recovery)
	defer cancel()

	return w.history.audit(ctx, run)
}
