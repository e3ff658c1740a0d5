//go:build e2e && linux

package overload_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var seed = flag.Uint64("seed", 1, "draws the sizes of states, the order of floods and the node that is killed")

// eachShape runs a test with states of 40 to 48 KiB encoded.
func eachShape(t *testing.T, test func(*testing.T, *rand.Rand, shape)) {
	t.Helper()

	r := rand.New(rand.NewPCG(*seed, 0))

	for name, s := range map[string]shape{"flat": {Bytes: 40<<10 + r.IntN(8<<10)}, "maps": {Bytes: 30 << 10, Lines: 300 + r.IntN(200)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, rand.New(rand.NewPCG(*seed, uint64(s.Bytes))), s)
		})
	}
}

func TestFloodsKillAndDeploy(t *testing.T) {
	t.Parallel()
	eachShape(t, func(t *testing.T, r *rand.Rand, s shape) {
		t.Helper()

		w := newWorld(t, 3)
		w.create(1200, s)

		floods := []func(){w.readAll, w.floodOutboxes, w.floodMailboxes, w.floodWatchers}
		for _, i := range r.Perm(len(floods)) {
			floods[i]()
		}

		w.awaitMirrors()

		victim := r.IntN(len(w.nodes))
		w.nodes[victim].Kill()
		w.nodes = slices.Delete(w.nodes, victim, victim+1)
		w.readAll()
		w.deploy(3)
		w.readAll()
	})
}

func TestFullNodeIsRestoredAndReplaced(t *testing.T) {
	t.Parallel()
	eachShape(t, func(t *testing.T, _ *rand.Rand, s shape) {
		t.Helper()

		w := newWorld(t, 1)
		w.create(2*w.limitMiB<<20/(40<<10), s)
		w.awaitPressure(s)
		w.stop(w.nodes[0])
		w.start(w.nodes[0], firstRelease)
		w.awaitReady()
		w.readAll()
		w.deploy(1)
		w.readAll()
	})
}

// floodOutboxes has every order send to printers that are slow for a while, and waits for the deliveries.
func (w *world) floodOutboxes() {
	var sent atomic.Int64

	slow := notice{Until: time.Now().Add(5 * time.Second)}

	w.spread(callers, len(w.writes), func(i int) bool {
		if write(w, i, "announce", slow) {
			sent.Add(1)
		}

		return true
	})

	for i := range noticesPerOrder {
		fleettest.Eventually(w.t, "the backlog is worked off", func() error {
			got, err := post(w, "printer", i, "count", "", struct{}{})
			if got < int(sent.Load()) {
				return errors.Join(fmt.Errorf("printer %d got %d of %d notices", i, got, sent.Load()), err)
			}

			return err
		})
	}
}

// floodMailboxes sends large calls to slow printers all at once. Any of them may be refused.
func (w *world) floodMailboxes() {
	const calls, printers = 600, 30

	large := notice{Until: time.Now().Add(3 * time.Second), Text: strings.Repeat("x", 200<<10)}

	w.spread(calls, calls, func(i int) bool {
		_, err := post(w, "printer", noticesPerOrder+i%printers, "print", "", large)

		return err == nil
	})
}

// floodWatchers connects idle watchers to one node until it refuses them.
func (w *world) floodWatchers() {
	ctx, disconnect := context.WithCancel(w.t.Context())
	defer disconnect()

	client, refused := &http.Client{Transport: &http.Transport{}}, atomic.Bool{}

	w.spread(callers, 10_000, func(i int) bool {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s/v1/call/order/%d/count", w.nodes[0].Addrs.Gateway, i%10), nil)
		req.Header.Set("Accept", "text/event-stream")

		resp, err := client.Do(req)
		if err != nil {
			return true // on a busy machine, a connection may time out before its request is read
		}

		if resp.StatusCode == http.StatusServiceUnavailable {
			refused.Store(true)
		}

		return resp.StatusCode == http.StatusOK
	})

	if !refused.Load() {
		w.t.Error("no watcher was refused")
	}
}
