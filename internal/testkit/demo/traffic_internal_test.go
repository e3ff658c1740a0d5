package demo

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// gateway gives scripted answers in order, and records the requests.
type gateway struct {
	mu      sync.Mutex // guards the fields below
	answers []func(w http.ResponseWriter)
	ids     []string
}

func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.ids = append(g.ids, r.Header.Get("Segue-Request-Id"))
	answer := g.answers[0]
	g.answers = g.answers[1:]
	answer(w)
}

func problemWith(status int) func(w http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"code":"some_code","detail":"because of %d"}`, status)
	}
}

func broken(_ http.ResponseWriter) { panic(http.ErrAbortHandler) }

func says(body string) func(w http.ResponseWriter) {
	return func(w http.ResponseWriter) { fmt.Fprint(w, body) }
}

// trafficTo returns traffic for one campaign through a gateway.
func trafficTo(t *testing.T, answers ...func(w http.ResponseWriter)) (*traffic, *gateway) {
	t.Helper()

	g := &gateway{answers: answers}
	srv := httptest.NewServer(g)
	t.Cleanup(srv.Close)

	calls := newCaller()
	t.Cleanup(calls.close)
	calls.use(&process{Node: &fleet.Node{Addrs: admin.Addrs{Gateway: strings.TrimPrefix(srv.URL, "http://")}}})

	return newTraffic(calls, 1), g
}

// A write is sent until it is answered, always with the same id.
func TestRetriesHaveOneID(t *testing.T) {
	t.Parallel()

	tr, g := trafficTo(t, problemWith(503), problemWith(429), broken, problemWith(504), says(`{"id":1}`))
	if err := tr.donate(t.Context(), tr.campaigns[0]); err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff([]string{"demo-1", "demo-1", "demo-1", "demo-1", "demo-1"}, g.ids); diff != "" {
		t.Errorf("ids (-want +got):\n%s", diff)
	}

	c := tr.campaigns[0]
	if got := tr.calls.retried.Load(); got != 4 || c.acked() != 1 || tr.failed.Load() != 0 {
		t.Errorf("%d retries, %d acknowledged, %d failed, want 4, 1, 0", got, c.acked(), tr.failed.Load())
	}
}

func TestFailures(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		answer func(w http.ResponseWriter)
		do     func(tr *traffic) error
		want   string
	}{
		"refused": {
			problemWith(422), func(tr *traffic) error { return tr.donate(t.Context(), tr.campaigns[0]) }, "because of 422",
		},
		"another's receipt": {
			says(`{"id":7}`), func(tr *traffic) error { return tr.donate(t.Context(), tr.campaigns[0]) }, "the receipt for donation 1 has ID 7",
		},
		"not JSON": {
			says(`hello`), func(tr *traffic) error { return tr.offer(t.Context(), tr.campaigns[0]) }, "unexpected response",
		},
		"a read of the past": {
			says(`{"donations":1}`), func(tr *traffic) error {
				tr.campaigns[0].donations = account{last: 2, acked: 2}

				return tr.read(t.Context(), tr.campaigns[0])
			}, "shows 1 donations, but 2 were already acknowledged",
		},
	} {
		tr, _ := trafficTo(t, c.answer)

		if err := c.do(tr); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}

		if tr.failed.Load() != 1 || tr.examples() == nil || tr.campaigns[0].offers.acked > 0 {
			t.Errorf("%s: %d failed with %v, want 1 with an example", name, tr.failed.Load(), tr.examples())
		}
	}
}

// A failed write does not count as acknowledged.
func TestFailedWritesAreUnsure(t *testing.T) {
	t.Parallel()

	tr, _ := trafficTo(t, problemWith(422))
	c := tr.campaigns[0]

	if tr.donate(t.Context(), c) == nil {
		t.Error("a refused donation is no error")
	}

	for _, h := range []history{{}, {Cents: cents(1), Donated: numbers(1)}} {
		if got := c.judge(&h); got != (verdict{}) {
			t.Errorf("judge(%+v) = %+v, want nothing", h, got)
		}
	}
}

// A campaign is called through its owner once that is known, and through another
// gateway when the owner is gone.
func TestNearestGateway(t *testing.T) {
	t.Parallel()

	calls := newCaller()
	a := &process{Node: &fleet.Node{Addrs: admin.Addrs{Gossip: "127.0.0.1:1", Gateway: "a"}}}
	b := &process{Node: &fleet.Node{Addrs: admin.Addrs{Gossip: "127.0.0.1:2", Gateway: "b"}}}
	calls.use(a, b)
	calls.owners.Store("x", "donation_1.0.0@127.0.0.1:2")

	for range 3 {
		if got := calls.nearest("x"); got != "b" {
			t.Fatalf("nearest gateway: %s, want that of the owner", got)
		}
	}

	if first, second := calls.nearest("y"), calls.nearest("y"); first == second {
		t.Errorf("a campaign without a known owner is called through %s twice in a row", first)
	}

	calls.use(a)

	if got := calls.nearest("x"); got != "a" {
		t.Errorf("nearest gateway: %s, which is not in use", got)
	}
}
