//go:build container

package containers_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
)

const (
	campaigns = 1000
	period    = 2 * time.Second // between the writes to a campaign
	attempt   = 5 * time.Second // for one node's answer
	patience  = time.Minute     // for all attempts at a write
)

const gatewayToken = "token-of-the-test"

// Traffic is donations from outside, each of which must be acknowledged.
type traffic struct {
	load     *workload.Workload
	size     int // campaigns
	gateways atomic.Pointer[[]string]
	stop     func()
}

// start opens campaigns, each with an offer that expires within a minute, and then donates.
func start(ctx context.Context, t *testing.T, gateways []string, size int, timeout time.Duration) *traffic {
	t.Helper()

	tr := &traffic{size: size}
	tr.gateways.Store(&gateways)
	tr.load = workload.New(workload.Config{
		Gateways:       func() []string { return *tr.gateways.Load() },
		Token:          gatewayToken,
		Retry:          workload.Transient,
		Timeout:        timeout,
		AttemptTimeout: attempt + time.Second,
		ServerTimeout:  attempt,
		OnFailure:      func(err error) { t.Error(err) },
	})
	t.Cleanup(tr.load.Close)

	all := workload.Campaigns(size)
	for i, c := range all {
		c.StoryBytes = 1000
		c.Offer = time.Duration(i+1) * 60 * time.Millisecond
	}

	fleettest.Must(t, tr.load.Open(ctx, all))

	// A write to a node that is cut off waits for it, so each campaign has its own writer.
	tr.stop = tr.load.Start(ctx, workload.Traffic{Writers: workload.RoundRobin(all, size), Pause: period})
	t.Cleanup(tr.stop)

	return tr
}

// check stops the traffic and compares the state with what was acknowledged.
func (tr *traffic) check(ctx context.Context, t *testing.T) {
	t.Helper()
	tr.stop()

	if err := tr.load.Check(ctx); err != nil {
		t.Error(err)
	}

	t.Log(tr.load.Stats())
}

// goesOn waits for more acknowledgements, for a limited time.
func (tr *traffic) goesOn(t *testing.T, limit time.Duration, when string) {
	t.Helper()

	from := tr.load.Stats().Acknowledged

	poll(t, limit, "writes go on "+when, func() error {
		if n := tr.load.Stats().Acknowledged - from; n < int64(tr.size/2) {
			return fmt.Errorf("%d of %d were acknowledged", n, tr.size/2)
		}

		return nil
	})
}
