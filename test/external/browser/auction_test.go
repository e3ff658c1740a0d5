//go:build browser

// Package browser_test drives the auction example and the dashboard with headless Chromium.
package browser_test

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/shopspring/decimal"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var screenshot = flag.String("screenshot", "", "write a PNG of the final page to this file")

// rows evaluates to the bids on the page, oldest first, in the format of [auction.record].
const rows = `[...document.querySelectorAll("#bids li")].reverse().map(({children: [number, bidder, , amount]}) =>
	[number.textContent, bidder.textContent, amount.textContent.replace(/[$,]/g, "")].join(" "))`

// An auction is a deployment with the bids that it has acknowledged.
type auction struct {
	*deployment

	price decimal.Decimal
	bids  []string
}

func (a *auction) record(bidder, raise string) {
	a.price = a.price.Add(decimal.RequireFromString(raise))
	a.bids = append(a.bids, fmt.Sprintf("%d %s %s", len(a.bids)+1, bidder, a.price.StringFixed(2)))
}

// outbid places one bid at a gateway, alternating between the addresses.
func (a *auction) outbid(t *testing.T) {
	t.Helper()

	n := len(a.bids)
	bidder := fmt.Sprint("Paddle ", 11+n%5*17)
	a.record(bidder, "5.10")

	r, err := fleet.Post(t.Context(), http.DefaultClient, "http://"+a.gateways[n%len(a.gateways)]+"/v1/call/lot/1/bid",
		fmt.Sprintf(`{"bidder": %q, "amount": %q}`, bidder, a.price), "Segue-Request-Id", fmt.Sprint("bid-", n))
	if r.Status != http.StatusOK {
		t.Fatalf("bid %d: status %d, %v", n+1, r.Status, err)
	}
}

// move starts a rollout and keeps bidding until it completes.
func (a *auction) move(t *testing.T, start func() (admin.Rollout, error)) {
	t.Helper()

	var started admin.Rollout

	fleettest.Eventually(t, "the rollout starts", func() (err error) { started, err = start(); return err })
	fleettest.Eventually(t, "the rollout completes", func() error {
		a.outbid(t)

		_, err := fleettest.InPhase(t.Context(), a.admin, started, admin.Completed)

		return err
	})
}

// stop terminates nodes together and keeps bidding until they have exited.
func (a *auction) stop(t *testing.T, nodes []*fleet.Process) {
	t.Helper()

	for _, p := range nodes {
		must(t, p.Signal(syscall.SIGTERM))
	}

	for _, p := range nodes {
		fleettest.Eventually(t, p.Name+" has exited", func() error {
			a.outbid(t)

			if p.Running() {
				return errors.New("it is still running")
			}

			return nil
		})
		must(t, p.Wait(t.Context(), 0))
	}
}

func TestAuction(t *testing.T) {
	t.Parallel()

	a := &auction{deployment: newDeployment(t)}
	old := a.start(t, "1.0.0")
	viewer, bidder := openTab(startBrowser(t), t, a.web[0], "UTC"), openTab(startBrowser(t), t, a.web[1], "Asia/Tokyo")

	check := func(release, increment, server string, closeCodes ...int) {
		t.Helper()

		for _, ctx := range []tab{viewer, bidder} {
			expect(ctx, t, rows, a.bids)
			expect(ctx, t, text("release"), release)
			expect(ctx, t, text("server"), server)
			expect(ctx, t, text("viewers"), "2")
			expect(ctx, t, text("minimum")+`.replace(/[$,]/g, "")`, a.price.Add(decimal.RequireFromString(increment)).StringFixed(2))
			expect(ctx, t, `/21:00 E[SD]T$/.test(`+text("closes")+`)`, true)
			expect(ctx, t, "network.closeCodes", append([]int{}, closeCodes...))
			expect(ctx, t, "network.errors", []string{})
		}

		expect(bidder, t, `/1[01]:00 GMT\+9$/.test(`+text("closes-local")+`)`, true)
	}

	// The page retries after a lost reply, and shows markup in a name as text.
	const markup = `<img src=x onerror=alert(1)> &amp;`

	must(t, chromedp.Do(bidder, script("network.loseReply = true")))
	submit(bidder, t, markup, "1200.10", "Your bid of $1,200.10 was accepted.")
	a.record(markup, "1200.10")
	check("1.0.0", "0.01", "1.0.0")

	rollOut := func() (admin.Rollout, error) {
		return a.admin.StartRollout(t.Context(), admin.StartRequest{To: "1.1.0"})
	}

	a.start(t, "1.1.0")
	a.move(t, rollOut)
	check("1.1.0", "2.50", "1.0.0")
	expect(bidder, t, text("result"), "You were outbid at $1,205.20.")
	expect(viewer, t, text("result"), "")
	submit(bidder, t, "Paddle 7", "1200", "bid too low: the minimum is $"+a.price.Add(decimal.RequireFromString("2.50")).StringFixed(2))

	a.move(t, func() (admin.Rollout, error) { return a.admin.UndoRollout(t.Context(), admin.UndoRequest{}) })
	check("1.0.0", "0.01", "1.0.0")

	a.move(t, rollOut)
	check("1.1.0", "2.50", "1.0.0")

	// One tab reconnects at once. The other stays away for more than one page of bids.
	must(t, chromedp.Do(viewer, script("network.offline = true")))
	a.stop(t, old)

	for range 120 {
		a.outbid(t)
	}

	expect(viewer, t, text("connection"), "Reconnecting")
	must(t, chromedp.Do(viewer, script("network.offline = false")))

	const serviceRestart = 1012

	check("1.1.0", "2.50", "1.1.0", serviceRestart)
	t.Logf("both tabs show all %d bids", len(a.bids))

	if *screenshot != "" {
		must(t, chromedp.Do(bidder, chromedp.Reload()))
		expect(bidder, t, rows, a.bids)

		png, err := chromedp.Run(bidder, chromedp.CaptureScreenshot())
		must(t, err)
		must(t, os.WriteFile(*screenshot, png, 0o644))
	}
}
