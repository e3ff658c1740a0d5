//go:build browser

package browser_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/ticker"
	"github.com/segue-cluster/segue/node"
)

func TestMain(m *testing.M) {
	fleettest.Main(m, func() error {
		release := os.Getenv("ROOMS")
		if release == "" {
			return runTicker()
		}

		node.Main(roomService(release))

		return nil
	})
}

// runTicker runs a node of the release in the first argument. Release 0.0.0 is a keeper.
func runTicker() error {
	cfg, err := node.LoadConfig(os.Args[2:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release = "ticker", os.Args[1]
	cfg.Kinds = map[string][]node.Kind{"1.0.0": {ticker.First(node.Mirrors(1))}, "2.0.0": {ticker.Second(node.Mirrors(1))}}[cfg.Release]

	ctx, stop := node.Signals(context.Background())
	defer stop()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}

// balance serves a TCP load balancer, and returns its address.
func balance(t *testing.T, next func() string) string {
	t.Helper()

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { ln.Close() })

	relay := func(front net.Conn) {
		defer front.Close()

		back, err := new(net.Dialer).DialContext(t.Context(), "tcp", next())
		if err != nil {
			return
		}
		defer back.Close()

		go io.Copy(back, front)

		io.Copy(front, back)
	}

	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}

			go relay(conn)
		}
	}()

	return ln.Addr().String()
}

func awaitHealthy(t *testing.T, operator *admin.Client) {
	t.Helper()
	fleettest.Eventually(t, "the cluster is healthy and mirrored", func() error {
		s, err := operator.Status(t.Context())
		if err == nil && (s.Health != admin.Healthy || s.Shards.Unmirrored > 0) {
			err = fmt.Errorf("it is %s: %q", s.Health, s.Reasons)
		}

		return err
	})
}

func complete(t *testing.T, operator *admin.Client, begin func() (admin.Rollout, error)) {
	t.Helper()

	var started admin.Rollout

	fleettest.Eventually(t, "the rollout starts", func() (err error) { started, err = begin(); return err })
	fleettest.Eventually(t, "the rollout completes", func() error { _, err := fleettest.InPhase(t.Context(), operator, started, admin.Completed); return err })
	awaitHealthy(t, operator)
}

const followerPage = `
function follow(url) {
	const seen = {last: 0, opened: 0, faults: []}, source = new EventSource(url)
	source.onopen = () => seen.opened++
	source.onmessage = e => { if (JSON.parse(e.data).N !== ++seen.last) seen.faults.push(e.data) }
	for (const type of ["gap", "reset"]) source.addEventListener(type, () => seen.faults.push(type))
	return seen
}
var balanced = follow("http://%[1]s%[3]s?event_version=1&member=balanced"), kept = follow("http://%[2]s%[3]s?event_version=1&member=kept")`

// Two plain EventSources and 1,000 Go clients follow a stream through a rollout that changes its type
// of event, the undo, the replacement of every host, and a kill of the owner.
func TestFollowersMissNothing(t *testing.T) {
	ctx, f := t.Context(), fleettest.New(t)
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<!doctype html>") }))
	t.Cleanup(page.Close)

	keeper := f.NewNode("keeper")
	operator := keeper.Admin
	launch := func(n *fleet.Node, args ...string) {
		must(t, n.Start(fleettest.Self(nil, append(args, "--name", n.Name, "--shards", "4", "--gateway-origins", page.URL)...)))
	}
	start := func(release string, count int) (nodes []*fleet.Node) {
		for i := range count {
			nodes = append(nodes, f.NewNode(fmt.Sprint(release, "-", i)))
			launch(nodes[i], release, "--join", keeper.Addrs.Gossip)
		}

		fleettest.Eventually(t, release+" can take shards", func() error { return fleet.Hosting(ctx, operator, release, count) })

		return nodes
	}
	rollOut := func() (admin.Rollout, error) { return operator.StartRollout(ctx, admin.StartRequest{To: "2.0.0"}) }

	launch(keeper, "0.0.0")

	var backends atomic.Pointer[[]*fleet.Node]

	old := start("1.0.0", 2)
	backends.Store(&old)
	awaitHealthy(t, operator)

	next := func() string {
		nodes := *backends.Load()

		return nodes[rand.IntN(len(nodes))].Addrs.Gateway
	}

	browser := startBrowser(t)
	audience, err := ticker.Start(ctx, next, 1000, 100*time.Millisecond)
	must(t, err)
	t.Cleanup(audience.Close)
	must(t, chromedp.Do(browser, chromedp.Navigate(page.URL), script(fmt.Sprintf(followerPage, balance(t, next), keeper.Addrs.Gateway, ticker.Path))))
	expect(browser, t, "balanced.last > 0 && kept.last > 0", true)

	fresh := start("2.0.0", 3)

	complete(t, operator, rollOut)
	complete(t, operator, func() (admin.Rollout, error) { return operator.UndoRollout(ctx, admin.UndoRequest{}) })
	complete(t, operator, rollOut)
	backends.Store(&fresh)
	must(t, fleet.Stop(ctx, old...))
	awaitHealthy(t, operator)
	expect(browser, t, "balanced.opened > 1", true)
	expect(browser, t, "kept.opened", 1)

	owner, err := operator.GetProcess(ctx, segue.Address{Kind: "ticker", Key: "1"})
	must(t, err)
	fresh[slices.IndexFunc(fresh, func(n *fleet.Node) bool { return strings.HasSuffix(owner.Owner, n.Name) })].Kill()

	// A member that was not renewed would leave within one and a half grace periods, which these events take.
	must(t, chromedp.Do(browser, script("var atKill = kept.last")))

	for _, events := range []int{1, 80, 160, 230} {
		expect(browser, t, fmt.Sprint("kept.last > atKill + ", events), true)
	}

	result, err := audience.Finish(ctx)
	if err != nil || result.Missed+result.Repeated+result.Left > 0 {
		t.Errorf("%+v, %v", result, err)
	}

	expect(browser, t, "[balanced.last, kept.last]", []uint64{result.Events, result.Events})
	expect(browser, t, "balanced.faults.concat(kept.faults)", []string{})
	t.Logf("%+v", result)
}
