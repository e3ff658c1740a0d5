package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
)

const (
	maxWatchers = 64
	watchAgain  = 50 * time.Millisecond // pause before a watcher reconnects
	seenWithin  = 5 * time.Second       // time allowed for the watchers to see the final state
)

// watchers are clients that each subscribe to the query "total" of one campaign, a process of the donation
// example. If their gateway stops, they reconnect to another.
type watchers struct {
	calls *caller
	all   []*watcher
}

// A watcher is the client that watches one campaign.
type watcher struct {
	key     string
	newest  atomic.Uint64 // number of donations in the latest update
	changes atomic.Uint64
	back    atomic.Uint64 // updates with fewer donations than the previous update
}

func newWatchers(t *traffic) *watchers {
	w := &watchers{calls: t.calls}
	for _, c := range t.watched() {
		w.all = append(w.all, &watcher{key: c.key})
	}

	return w
}

// run watches until ctx is done.
func (w *watchers) run(ctx context.Context) {
	var wg sync.WaitGroup

	for _, x := range w.all {
		wg.Go(func() {
			for ctx.Err() == nil {
				x.watch(ctx, w.calls)
				clock.Pause(ctx, watchAgain)
			}
		})
	}

	wg.Wait()
}

// watch reads one stream to its end.
func (x *watcher) watch(ctx context.Context, calls *caller) {
	url := "http://" + calls.next() + httpapi.CallPath(segue.Address{Kind: kind, Key: x.key}, "total")

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return
	}

	req.Header.Set("Accept", "text/event-stream")

	resp, err := calls.client.Do(req)
	if err != nil {
		return
	}
	defer resp.Body.Close()

	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		var now total

		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok || json.Unmarshal([]byte(data), &now) != nil || now.Donations == 0 { // an error event decodes to zero donations
			continue
		}

		x.changes.Add(1)

		if now.Donations < x.newest.Swap(now.Donations) {
			x.back.Add(1)
		}
	}
}

// judge compares each watcher's last update with its campaign's total, after the traffic has stopped.
func (w *watchers) judge(ctx context.Context) (Watchers, error) {
	var sum Watchers

	late := time.Now().Add(seenWithin)

	for _, x := range w.all {
		var has total
		if _, err := w.calls.call(ctx, x.key, "total", "", nil, &has); err != nil {
			return sum, fmt.Errorf("read the state that a watcher should see: %w", err)
		}

		for x.newest.Load() != has.Donations && time.Now().Before(late) && clock.Pause(ctx, watchAgain) {
		}

		sum.Clients++
		sum.Changes += x.changes.Load()
		sum.Back += x.back.Load()

		if x.newest.Load() != has.Donations {
			sum.Missed++
		}
	}

	return sum, nil
}
