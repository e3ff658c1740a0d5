//go:build container

package containers_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/internal/fleet"
)

// Sizes of the traffic. Who writes to a node that is cut off waits for it, so
// each campaign has a writer of its own.
const (
	campaigns = 1000
	openers   = 16
	period    = 2 * time.Second // between the writes to a campaign
)

// Deadlines of a write.
const (
	attempt  = 5 * time.Second // of one node's answer
	patience = time.Minute     // of all attempts
)

// Traffic is donations from outside, each tried until it is acknowledged.
type traffic struct {
	http     *http.Client
	gateways atomic.Pointer[[]string]
	running  sync.WaitGroup
	all      []campaign
	patience time.Duration // of all attempts at a write

	sent, retried, acknowledged atomic.Int64
	slowest                     atomic.Int64 // ns
}

// A campaign is written to by one writer, one donation after the other.
type campaign struct {
	key  string
	acks uint64 // the donations from 1 to this one were acknowledged
}

// message is the body of a call.
type message map[string]any

// history is what a campaign knows of itself.
type history struct {
	Cents   int64         `json:"cents"`
	Donated ledger.Ledger `json:"donated"`
	Offers  []uint64      `json:"offers"`
	Expired ledger.Ledger `json:"expired"`
}

// start opens campaigns, each with an offer that expires within a minute, and
// then donates until stop is closed.
func start(ctx context.Context, t *testing.T, gateways []string, stop <-chan struct{}, campaigns int, patience time.Duration) *traffic {
	t.Helper()

	tr := &traffic{
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4 * openers}},
		all:  make([]campaign, campaigns), patience: patience,
	}
	tr.gateways.Store(&gateways)

	var opening sync.WaitGroup

	for first := range openers {
		opening.Go(func() {
			for i := first; i < campaigns; i += openers {
				c := &tr.all[i]
				c.key = fmt.Sprintf("c-%d", i)
				tr.must(ctx, t, c.key, "open", message{"title": c.key, "story": strings.Repeat("x", 1000)})
				tr.must(ctx, t, c.key, "offer", message{"id": 1, "sponsor": "Grace", "cents": 100, "millis": 60 * (i + 1)})
			}
		})
	}

	opening.Wait()

	for i := range tr.all {
		tr.running.Go(func() { tr.write(ctx, t, &tr.all[i], stop) })
	}

	return tr
}

// write donates to a campaign.
func (tr *traffic) write(ctx context.Context, t *testing.T, c *campaign, stop <-chan struct{}) {
	t.Helper()

	wait := time.NewTimer(rand.N(period))
	defer wait.Stop()

	for {
		select {
		case <-wait.C:
		case <-stop:
			return
		case <-ctx.Done():
			return
		}

		if !tr.must(ctx, t, c.key, "donate", message{"id": c.acks + 1, "donor": "Ada", "cents": 1}) {
			return
		}

		c.acks++

		wait.Reset(period)
	}
}

// must makes a call, and fails the test if it is not answered well in time. The
// same request id goes to one gateway after the other.
func (tr *traffic) must(ctx context.Context, t *testing.T, key, name string, body message) bool {
	t.Helper()

	begin := time.Now()
	err := tr.insist(ctx, key, name, body, nil)

	for took := int64(time.Since(begin)); ; {
		if old := tr.slowest.Load(); took <= old || tr.slowest.CompareAndSwap(old, took) {
			break
		}
	}

	if err != nil {
		if ctx.Err() == nil || !t.Failed() {
			t.Errorf("%s to %s was not acknowledged: %v", name, key, err)
		}

		return false
	}

	tr.acknowledged.Add(1)

	return true
}

// insist tries a call until it is answered, and decodes the answer into out.
func (tr *traffic) insist(ctx context.Context, key, name string, body message, out *history) error {
	ctx, cancel := context.WithTimeout(ctx, tr.patience)
	defer cancel()

	var (
		text      []byte
		requestID string
		err       error
	)

	if body != nil { // a write
		requestID = fmt.Sprintf("%s-%s-%v", key, name, body["id"])
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}

	for i := len(key) + len(requestID); ; i++ { // some gateway first, then the next
		gateways := *tr.gateways.Load()

		again, err := tr.call(ctx, "http://"+gateways[i%len(gateways)]+"/v1/call/campaign/"+key+"/"+name, requestID, text, out)
		if err == nil || !again {
			return err
		}

		tr.retried.Add(1)

		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// call makes one attempt and reports whether another one may help.
func (tr *traffic) call(ctx context.Context, url, requestID string, body []byte, out *history) (again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, attempt+time.Second)
	defer cancel()

	tr.sent.Add(1)

	r, err := fleet.Post(ctx, tr.http, url, string(body), "Segue-Request-Id", requestID, "Segue-Timeout", attempt.String())

	switch {
	case r.Status == 0:
		return true, err // the node is cut off or gone
	case err == nil && out == nil:
		return false, nil
	case err == nil:
		return false, json.Unmarshal(r.Body, out)
	}

	retryable := []int{http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusTooManyRequests}

	return slices.Contains(retryable, r.Status), err
}

// check compares what the campaigns hold with what was acknowledged.
func (tr *traffic) check(ctx context.Context, t *testing.T) {
	t.Helper()
	tr.running.Wait()

	for _, c := range tr.all {
		tr.checkOne(ctx, t, c)
	}

	t.Logf("%d requests, %d of them retried, %d writes acknowledged; the slowest took %v",
		tr.sent.Load(), tr.retried.Load(), tr.acknowledged.Load(), time.Duration(tr.slowest.Load()).Round(time.Millisecond))
}

func (tr *traffic) checkOne(ctx context.Context, t *testing.T, c campaign) {
	t.Helper()

	want := history{Cents: int64(c.acks), Expired: ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}}}}
	if c.acks > 0 {
		want.Donated.Ranges = []ledger.Range{{First: 1, Last: c.acks}}
	}

	var got history

	poll(t, patience, "the offers of "+c.key+" have expired", func() error {
		got = history{}

		err := tr.insist(ctx, c.key, "history", nil, &got)
		if err == nil && len(got.Offers) > 0 {
			err = fmt.Errorf("%d are open", len(got.Offers))
		}

		return err
	})

	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s holds something else than was acknowledged (-want +got):\n%s", c.key, diff)
	}
}

// goesOn waits for more acknowledgements, for a limited time.
func (tr *traffic) goesOn(t *testing.T, limit time.Duration, when string) {
	t.Helper()

	from := tr.acknowledged.Load()

	poll(t, limit, "writes go on "+when, func() error {
		if n := tr.acknowledged.Load() - from; n < int64(len(tr.all)/2) {
			return fmt.Errorf("%d of %d were acknowledged", n, len(tr.all)/2)
		}

		return nil
	})
}
