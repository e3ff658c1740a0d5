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
	"github.com/segue-cluster/segue/internal/memnet"
)

// A node that is cut off from the others, but not from clients, is not ready once calls
// through it fail, and says why. It stays ready when that lasts for a moment, and the
// others do all the time. When nobody has a leader, all are not ready until there is one.
func TestNodesThatAreCutOffAreNotReady(t *testing.T) {
	p := draw(1, 0)
	p.old = 3
	p.new = 0
	p.voters = 3
	p.gentle = true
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

// shortly is how long a node may be cut off and stay ready.
const shortly = cluster.DefaultLease

// cutOff isolates a node that does not lead. It stays ready only if that is short, and
// the others do in any case.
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
		return fmt.Errorf("%s was cut off for %v and ready all the time", w.servers[a].name, last)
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

// ready asks a server as a load balancer does. The error is what it answers if it is
// not ready: that it has no lease.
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
