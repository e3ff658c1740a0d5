package workload_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
)

// donations is how many each campaign gets. Faults are planted in earlier ones.
const donations = 5

// A scene is a workload of three open campaigns on a server.
type scene struct {
	*workload.Workload

	t         *testing.T
	server    *server
	campaigns []*workload.Campaign
	failures  atomic.Int64 // calls of OnFailure
}

func newScene(t *testing.T, faults map[uint64]fault) *scene {
	t.Helper()

	s := &scene{t: t, server: newServer(t, maps.Clone(faults)), campaigns: workload.Campaigns(3)}
	s.Workload = workload.New(workload.Config{
		Gateways:  func() []string { return []string{s.server.addr} },
		Retry:     workload.Transient,
		Timeout:   fleettest.Timeout,
		OnFailure: func(error) { s.failures.Add(1) },
	})
	t.Cleanup(s.Close)

	s.campaigns[1].Currency, s.campaigns[1].Offer = "EUR", time.Millisecond
	fleettest.Must(t, s.Open(t.Context(), s.campaigns))

	return s
}

// run writes until each campaign has its donations or the traffic has failed, and checks.
func (s *scene) run(traffic workload.Traffic) error {
	if traffic.Writers == nil {
		traffic.Writers = workload.RoundRobin(s.campaigns, 2)
	}

	traffic.Pause = time.Millisecond

	stop := s.Start(s.t.Context(), traffic)
	defer stop()

	fleettest.Until(s.t, fleet.Poller{Timeout: fleettest.Timeout, Interval: time.Millisecond}, "the writes are done", func() error {
		if s.failures.Load() == 0 && slices.ContainsFunc(s.campaigns, func(c *workload.Campaign) bool { return c.Acknowledged() < donations }) {
			return errors.New("a campaign has too few")
		}

		return nil
	})
	stop()

	return s.Check(s.t.Context())
}

func tolerateAll(*workload.Campaign, error) bool { return true }

func wantMismatch(t *testing.T, err error) {
	t.Helper()

	if !errors.Is(err, workload.ErrMismatch) || !strings.Contains(err.Error(), "campaign "+victim) {
		t.Errorf("got %v, want a mismatch in campaign %s", err, victim)
	}
}

func TestCorrectServerPasses(t *testing.T) {
	t.Parallel()

	s := newScene(t, map[uint64]fault{2: dropReply, 3: unavailable, 4: reject})
	fleettest.Must(t, s.run(workload.Traffic{Tolerate: func(_ *workload.Campaign, err error) bool { return workload.Rejected(err) }}))

	var sum int64
	for _, c := range s.campaigns {
		sum += int64(c.Acknowledged())
	}

	if got := s.Stats(); got.Acknowledged != sum || got.Retries != 2 || got.Rejected != 1 {
		t.Errorf("got %v, want %d acknowledged, 1 rejected and 2 retries", got, sum)
	}
}

func TestWritersMayShareACampaign(t *testing.T) {
	t.Parallel()

	s := newScene(t, nil)
	writers := slices.Concat(workload.RoundRobin(s.campaigns, 3), workload.RoundRobin(s.campaigns, 3))
	fleettest.Must(t, s.run(workload.Traffic{Writers: writers}))
}

func TestPlantedFaultsAreFound(t *testing.T) {
	t.Parallel()

	for name, planted := range map[string]fault{"lost": lose, "doubled": double, "lost and doubled": swap, "doubled by a retry": dropAll} {
		t.Run(name+" under traffic", func(t *testing.T) {
			t.Parallel()
			wantMismatch(t, newScene(t, map[uint64]fault{3: planted}).run(workload.Traffic{Tolerate: tolerateAll}))
		})

		// No later receipt can reveal a fault in the donation of Check.
		t.Run(name+" in the last write", func(t *testing.T) {
			t.Parallel()
			wantMismatch(t, newScene(t, map[uint64]fault{2: planted}).Check(t.Context()))
		})
	}
}

func TestOnlyTheLedgerRevealsFaultsThatCancelOut(t *testing.T) {
	t.Parallel()

	s := newScene(t, map[uint64]fault{3: swap})
	wantMismatch(t, s.run(workload.Traffic{}))

	if n := s.failures.Load(); n != 0 {
		t.Errorf("%d receipts were wrong, want none", n)
	}
}

func TestChangedStateIsFound(t *testing.T) {
	t.Parallel()

	for name, edit := range map[string]func(*campaign){
		"currency":          func(c *campaign) { c.Currency = "" },
		"lost timer":        func(c *campaign) { c.Expired.Ranges = nil },
		"timer fired twice": func(c *campaign) { c.Expired.Add(1) },
		"foreign donation":  func(c *campaign) { c.apply(99, 0) },
		"free duplicate":    func(c *campaign) { c.apply(1, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			s := newScene(t, nil)
			s.server.edit(edit)
			wantMismatch(t, s.Check(t.Context()))
		})
	}
}

func TestOpenOfferFailsTheCheck(t *testing.T) {
	t.Parallel()

	s := newScene(t, nil)
	s.server.edit(func(c *campaign) { c.Offers = []uint64{2} })

	if err := s.Check(fleettest.Context(t, 300*time.Millisecond)); err == nil {
		t.Error("the check passed with an open offer")
	}
}

func TestRepeatFindsAForgottenRequestID(t *testing.T) {
	t.Parallel()

	s := newScene(t, nil)
	fleettest.Must(t, s.Repeat(t.Context(), s.campaigns[1]))
	s.server.edit(func(c *campaign) { clear(c.replies) })
	wantMismatch(t, s.Repeat(t.Context(), s.campaigns[1]))
}

func TestFailedWriteFailsTheRun(t *testing.T) {
	t.Parallel()

	for _, tc := range []struct {
		planted  fault
		tolerate func(*workload.Campaign, error) bool
		status   int
	}{{broken, nil, 500}, {reject, nil, 422}, {gone, tolerateAll, 410}} {
		t.Run(fmt.Sprint(tc.status), func(t *testing.T) {
			t.Parallel()

			s := newScene(t, map[uint64]fault{3: tc.planted})
			err := s.run(workload.Traffic{Tolerate: tc.tolerate})

			got, ok := errors.AsType[*workload.CallError](err)
			if !ok || got.Status != tc.status || s.failures.Load() != 1 {
				t.Errorf("got %v after %d reports, want status %d after one", err, s.failures.Load(), tc.status)
			}
		})
	}
}

func TestRunWithoutAcknowledgementsFails(t *testing.T) {
	t.Parallel()

	wantNoWrites := func(name string, w *workload.Workload) {
		if err := w.Check(t.Context()); !errors.Is(err, workload.ErrNoWrites) {
			t.Errorf("%s: got %v, want %v", name, err, workload.ErrNoWrites)
		}
	}

	w := workload.New(workload.Config{
		Gateways: func() []string { return nil }, Retry: func(*workload.CallError) bool { return false }, Timeout: fleettest.Timeout,
	})
	wantNoWrites("no campaigns", w)

	if err := w.Open(t.Context(), workload.Campaigns(1)); err == nil {
		t.Error("a campaign was opened without a gateway")
	}

	wantNoWrites("failed opening", w)

	// The only write of the traffic fails, and is tolerated.
	s := newScene(t, map[uint64]fault{2: broken})
	failed := make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())

	stop := s.Start(ctx, workload.Traffic{Writers: workload.RoundRobin(s.campaigns[1:2], 1), Tolerate: func(*workload.Campaign, error) bool {
		cancel()
		close(failed)

		return true
	}})

	<-failed
	stop()
	wantNoWrites("failed traffic", s.Workload)
}
