//go:build e2e

package redeploy_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
)

const writers = 4 // per currency

// donors run the workload on a deployment.
type donors struct {
	*deployment

	load           *workload.Workload
	dollars, euros []*workload.Campaign // those that take writes
	outage         atomic.Bool          // all nodes were killed, so donations may fail
}

// openCampaigns opens n campaigns, each with one donation. Every fifth has the given currency.
func openCampaigns(d *deployment, n int, fifth string) *donors {
	ds := &donors{deployment: d}
	ds.load = workload.New(workload.Config{
		Gateways: func() []string { return ds.gateways() }, // a test may replace the deployment
		// Only if the connection failed and that node has been stopped since: never an error response.
		Retry:     func(e *workload.CallError) bool { return e.Status == 0 && !slices.Contains(ds.gateways(), e.Gateway) },
		Timeout:   fleettest.Timeout,
		OnFailure: func(err error) { d.t.Error(err) },
	})
	d.t.Cleanup(ds.load.Close)

	all := workload.Campaigns(n)

	for i, c := range all {
		if i%5 == 0 && fifth != "USD" {
			c.Currency = fifth
			ds.euros = append(ds.euros, c)
		} else {
			ds.dollars = append(ds.dollars, c)
		}
	}

	fleettest.Must(d.t, ds.load.Open(d.t.Context(), all))

	return ds
}

// write donates until stop is called. Outside an outage, every donation in dollars must succeed.
// A campaign in euros may be unavailable.
func (ds *donors) write() (stop func()) {
	return ds.load.Start(ds.t.Context(), workload.Traffic{
		Writers:  slices.Concat(workload.RoundRobin(ds.dollars, writers), workload.RoundRobin(ds.euros, writers)),
		Pause:    3 * time.Millisecond,
		Tolerate: func(c *workload.Campaign, _ error) bool { return c.Currency != "" || ds.outage.Load() },
	})
}

// repeatLast sends each campaign in dollars its last donation again.
func (ds *donors) repeatLast() {
	for _, c := range ds.dollars {
		fleettest.Must(ds.t, ds.load.Repeat(ds.t.Context(), c))
	}
}

// crash kills all nodes under writes, and waits until the programs have resumed service in their pods.
func (ds *donors) crash(programs ...string) {
	ds.awaitDollars()
	ds.outage.Store(true)
	ds.killAndRestart(programs)
	ds.awaitDollars()
	ds.outage.Store(false)
	ds.status()
}

// awaitDollars waits until every campaign in dollars has acknowledged another donation.
func (ds *donors) awaitDollars() {
	before := map[*workload.Campaign]uint64{}
	for _, c := range ds.dollars {
		before[c] = c.Acknowledged()
	}

	for c, n := range before {
		fleettest.Eventually(ds.t, c.Key+" accepts a donation", func() error {
			if c.Acknowledged() == n {
				return errors.New("none was acknowledged")
			}

			return nil
		})
	}
}

// audit checks all campaigns that were opened. No writer may be running.
func (ds *donors) audit() {
	fleettest.Must(ds.t, ds.load.Check(ds.t.Context()))
	ds.t.Log(ds.load.Stats())
}
