//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// On a high-latency link, a process pauses for one round trip, and many processes are in flight at once.
func TestDistance(t *testing.T) {
	const processes = 2000

	for _, way := range []time.Duration{time.Millisecond, 25 * time.Millisecond} {
		p := draw(1, 0)
		p.old = 3
		p.new = 3
		p.voters = 3
		p.shards = 64
		p.durable = false
		p.gentle = true
		p.rounds = []round{{script: func(ctx context.Context, w *world) error {
			if err := w.open(ctx, processes); err != nil {
				return err
			}

			w.net.Delay(func(netip.Addr, netip.Addr) time.Duration { return way })

			ro, _, took, err := w.rollOver(ctx)
			if err != nil {
				return err
			}

			if l := &ro.Ledger; l.Moved < processes || l.Lost > 0 {
				return fmt.Errorf("%d of %d processes moved, %d were lost", l.Moved, processes, l.Lost)
			}

			t.Logf("%v apart: %d processes moved in %v, with pauses of %+v ms", way, processes, took, ro.Ledger.PauseMS)

			trip := 2 * way
			if got := time.Duration(ro.Ledger.PauseMS.Max * float64(time.Millisecond)); got > trip {
				t.Errorf("%v apart, a process paused for %v, want at most %v", way, got, trip)
			}

			if most := time.Second + 100*trip; took > most {
				t.Errorf("%v apart, %d processes took %v, want at most %v", way, processes, took, most)
			}

			return nil
		}}}

		simulate(t, p).check(t)
	}
}

// open creates the given number of processes.
func (w *world) open(ctx context.Context, processes int) error {
	const callers = 64

	var (
		wg   sync.WaitGroup
		errs = make([]error, callers)
		n    = w.servers[0].current().Node.Node
	)

	for c := range callers {
		wg.Go(func() {
			for i := c; i < processes && errs[c] == nil; i += callers {
				_, errs[c] = node.Call[receipt](ctx, n, fmt.Sprintf("%s/distant%d", kindName, i), write{ID: 1})
			}
		})
	}

	wg.Wait()

	return errors.Join(errs...)
}

// rollOver moves all state to the new release, and returns the durations of the preflight check and of the move.
func (w *world) rollOver(ctx context.Context) (ro admin.Rollout, checked, took time.Duration, err error) {
	operator, start := w.servers[0].current().Admin(), time.Now()

	ro, err = operator.StartRollout(ctx, admin.StartRequest{To: newRelease})
	checked = time.Since(start)
	if err != nil {
		return ro, checked, 0, err
	}

	took, err = w.within(ctx, 10*time.Minute, func(ctx context.Context) (err error) {
		ro, err = operator.Rollout(ctx, ro.Revision)
		if err == nil && ro.Share.At < ro.Share.Total {
			err = fmt.Errorf("the rollout is %s, %+v: %s", ro.Phase, ro.Share, ro.Message)
		}

		return err
	})

	return ro, checked, took, err
}
