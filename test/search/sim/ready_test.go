//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// A node that is partitioned from its peers, but not from clients, turns unready once its calls fail, and reports why.
// A brief partition does not affect its readiness, and the other nodes stay ready throughout. Without a leader, all
// nodes are unready.
func TestNodesThatAreCutOffAreNotReady(t *testing.T) {
	p := draw(1, 0)
	p.old = 3
	p.new = 0
	p.voters = 3
	p.gentle = true
	p.idle = func(ctx context.Context, w *world) (err error) { // a starting node is unready for other reasons
		for _, s := range w.servers {
			_, unready := w.within(ctx, cluster.DefaultLease, s.probe)
			err = errors.Join(err, unready)
		}

		return err
	}
	p.rounds = []round{
		{script: func(ctx context.Context, w *world) error { return w.cutOff(ctx, shortly) }},
		{script: func(ctx context.Context, w *world) error { return w.cutOff(ctx, 3*shortly) }},
		{script: func(ctx context.Context, w *world) error {
			client := netip.MustParseAddr(w.operator.IP())
			remove := w.build(func(x memnet.Way) bool { return x.From != client && x.To != client })
			defer remove()

			_, err := w.within(ctx, 2*cluster.DefaultLease, w.noneReady)

			return err
		}},
	}

	simulate(t, p).check(t)
}

// shortly is the length of a partition during which a node stays ready.
const shortly = cluster.DefaultLease

// cutOff isolates a follower. It must stay ready only if the partition is short; the other nodes must always stay
// ready.
func (w *world) cutOff(ctx context.Context, last time.Duration) error {
	if _, err := w.within(ctx, cluster.DefaultLease, w.allReady); err != nil {
		return err
	}

	status, err := w.servers[0].current().Admin().Status(ctx)
	if err != nil {
		return err
	}

	a := 0
	if w.servers[a].current().Name().String() == status.Leader {
		a++
	}

	over := make(chan struct{})

	go func() {
		defer close(over)
		w.strike(ctx, fault{kind: isolated, a: a, last: last})
	}()

	failed := false

	for waits := true; waits; {
		for i, s := range w.servers {
			if err := w.ready(ctx, s); err != nil && (i != a || last <= shortly) {
				return err
			} else if err != nil {
				failed = true
			}
		}

		select {
		case <-over:
			waits = false
		case <-time.After(250 * time.Millisecond):
		}
	}

	if !failed && last > shortly {
		return fmt.Errorf("%s stayed ready during a partition of %v", w.servers[a].name, last)
	}

	_, err = w.within(ctx, cluster.DefaultLease, w.allReady)

	return err
}

func (w *world) allReady(ctx context.Context) error {
	for _, s := range w.servers {
		if err := w.ready(ctx, s); err != nil {
			return err
		}
	}

	return nil
}

func (w *world) noneReady(ctx context.Context) error {
	for _, s := range w.servers {
		if w.ready(ctx, s) == nil {
			return fmt.Errorf("%s is ready", s.name)
		}
	}

	return nil
}

// ready probes a server as a load balancer does. An unready server must report that it has no lease.
func (w *world) ready(ctx context.Context, s *server) error {
	err := s.probe(ctx)
	if errors.Is(err, errNotReady) && !strings.Contains(err.Error(), "[-]leased failed: ") {
		w.violate("%v", err)
	}

	return err
}

var errNotReady = errors.New("not ready")

// probe requests /readyz.
func (s *server) probe(ctx context.Context) error {
	r := s.current()
	if r == nil {
		return fmt.Errorf("%s is down", s.name)
	}

	resp, err := r.Request(ctx, http.MethodGet, r.Addrs().Ops+"/readyz", "")
	if err == nil && resp.Status != http.StatusOK {
		err = fmt.Errorf("%s is %w: %s", s.name, errNotReady, resp.Body)
	}

	return err
}
