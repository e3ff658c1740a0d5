//go:build e2e

package redeploy_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/internal/fleet"
	"github.com/segue-cluster/segue/internal/fleet/fleettest"
)

const (
	writers = 4 // per currency
	cents   = 7 // per donation
)

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 * writers}, Timeout: fleettest.Timeout}

// A statusError is a response other than 200.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.code, e.body) }

// call sends a message to a process through the pod's gateway.
func (p *pod) call(ctx context.Context, path, id, body string, reply any) error {
	r, err := fleet.Post(ctx, client, "http://"+p.Addrs.Gateway+"/v1/call/"+path, body, "Content-Type", "application/json", "Segue-Request-Id", id)

	switch {
	case err != nil && r.Status != 0:
		return &statusError{r.Status, string(r.Body)}
	case err != nil || reply == nil:
		return err
	}

	return json.Unmarshal(r.Body, reply)
}

// A campaign is what its donor knows of it.
type campaign struct {
	key, currency string
	acknowledged  atomic.Uint64 // donations, numbered from 1
}

// donors write to the campaigns of a deployment.
type donors struct {
	*deployment

	dollars, euros []*campaign
	outage         atomic.Bool // all nodes were killed, so donations may fail
}

// openCampaigns opens n campaigns, each with one donation. Every fifth has the given currency.
func openCampaigns(d *deployment, n int, fifth string) *donors {
	ds := &donors{deployment: d}

	for i := range n {
		c, body := &campaign{key: fmt.Sprint("c", i), currency: "USD"}, `{"title":"t"}`

		if i%5 == 0 && fifth != c.currency {
			c.currency, body = fifth, fmt.Sprintf(`{"title":"t","currency":%q}`, fifth)
			ds.euros = append(ds.euros, c)
		} else {
			ds.dollars = append(ds.dollars, c)
		}

		if err := errors.Join(ds.call(c, "open", "open", body, nil), ds.donate(c)); err != nil {
			d.t.Fatal(err)
		}
	}

	return ds
}

// call sends a message through a ready node. It retries only if the connection failed and
// that node has been stopped since: an error response is never retried.
func (ds *donors) call(c *campaign, message, id, body string, reply any) error {
	for {
		pods := ds.pods()
		p := pods[rand.IntN(len(pods))]

		err := p.call(ds.t.Context(), "campaign/"+c.key+"/"+message, id, body, reply)
		if err == nil {
			return nil
		}

		if _, answered := errors.AsType[*statusError](err); answered || slices.Contains(ds.pods(), p) {
			return fmt.Errorf("%s to %s (%s) through %s: %w", message, c.key, c.currency, p.Name, err)
		}
	}
}

// donate makes the next donation, or retries the last one if it was not acknowledged.
func (ds *donors) donate(c *campaign) error {
	var receipt struct{ Total uint64 }

	id := c.acknowledged.Load() + 1
	if err := ds.call(c, "donate", fmt.Sprint(id), fmt.Sprintf(`{"id":%d,"donor":"d","cents":%d}`, id, cents), &receipt); err != nil {
		return err
	}

	if c.acknowledged.Store(id); receipt.Total != id*cents {
		ds.t.Errorf("%s: total after donation %d = %d, want %d", c.key, id, receipt.Total, id*cents)
	}

	return nil
}

// repeatLast sends each campaign in dollars its last donation again. That takes effect twice
// unless the request IDs were kept.
func (ds *donors) repeatLast() {
	for _, c := range ds.dollars {
		c.acknowledged.Store(c.acknowledged.Load() - 1)

		if err := ds.donate(c); err != nil {
			ds.t.Fatal(err)
		}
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

// write donates until stop is called. Outside an outage, every donation in dollars must succeed.
// A campaign in euros may be unavailable. None may be reported as lost or missing.
func (ds *donors) write() (stop func()) {
	var running sync.WaitGroup

	ctx, cancel := context.WithCancel(ds.t.Context())

	for _, all := range [][]*campaign{ds.dollars, ds.euros} {
		for share := range slices.Chunk(all, len(all)/writers+1) {
			running.Go(func() {
				for i := 0; ctx.Err() == nil && !ds.t.Failed(); i++ {
					c := share[i%len(share)]
					if err := ds.donate(c); err != nil && (c.currency == "USD" && !ds.outage.Load() || gone(err)) {
						ds.t.Error(err)
					}

					time.Sleep(3 * time.Millisecond)
				}
			})
		}
	}

	return func() {
		cancel()
		running.Wait()
	}
}

func gone(err error) bool {
	e, ok := errors.AsType[*statusError](err)

	return ok && (e.code == http.StatusGone || e.code == http.StatusNotFound)
}

// awaitDollars waits until every campaign in dollars has acknowledged another donation.
func (ds *donors) awaitDollars() {
	before := map[*campaign]uint64{}
	for _, c := range ds.dollars {
		before[c] = c.acknowledged.Load()
	}

	for c, n := range before {
		fleettest.Eventually(ds.t, c.key+" accepts a donation", func() error {
			if c.acknowledged.Load() == n {
				return errors.New("none was acknowledged")
			}

			return nil
		})
	}
}

// audit checks that every campaign accepts a donation, has kept its currency and holds
// each acknowledged donation exactly once. No writer may be running.
func (ds *donors) audit() {
	var sum uint64

	for _, c := range slices.Concat(ds.dollars, ds.euros) {
		fleettest.Eventually(ds.t, c.key+" accepts a donation", func() error { return ds.donate(c) })

		got := struct {
			Cents    uint64
			Currency string
			Donated  ledger.Ledger
		}{Currency: "USD"} // release 1.0.0 omits it

		if err := errors.Join(ds.call(c, "total", "", "{}", &got), ds.call(c, "history", "", "{}", &got)); err != nil {
			ds.t.Fatal(err)
		}

		n := c.acknowledged.Load()
		sum += n

		once := got.Donated.Again == 0 && slices.Equal(got.Donated.Ranges, []ledger.Range{{First: 1, Last: n}})
		if !once || got.Cents != n*cents || got.Currency != c.currency {
			ds.t.Fatalf("%s = %+v, want donations 1 to %d, once each, in %s", c.key, got, n, c.currency)
		}
	}

	ds.t.Logf("%d campaigns in dollars and %d in euros hold all %d donations", len(ds.dollars), len(ds.euros), sum)
}
