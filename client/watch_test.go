package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

var quote = client.Method[struct{}, amount]{Kind: "account", Name: "quote"}

// quotedAccounts adds the fee of a release to each balance.
func quotedAccounts(fee int) []node.Kind {
	return []node.Kind{node.NewKind(schema.MustDefine[amount]("account", 1),
		node.On("deposit", func(_ *node.Turn, balance *amount, m amount) (amount, error) {
			balance.Cents += m.Cents

			return *balance, nil
		}),
		node.Query("quote", func(_ *node.Turn, balance *amount, _ struct{}) (amount, error) {
			return amount{balance.Cents + fee}, nil
		}, node.Changed("The fee differs.", "reply")))}
}

// A transcript records the results of a watch, as amounts and error codes.
type transcript struct {
	mu      sync.Mutex
	results []string
}

func record(results iter.Seq2[amount, error]) *transcript {
	tr := &transcript{}

	go func() {
		for a, err := range results {
			result := fmt.Sprint(a.Cents)
			if err != nil {
				result = string(segue.CodeOf(err))
			}

			tr.mu.Lock()
			tr.results = append(tr.results, result)
			tr.mu.Unlock()
		}
	}()

	return tr
}

// want checks the results since its last call.
func (tr *transcript) want(t *testing.T, want ...string) {
	t.Helper()

	tr.mu.Lock()
	defer tr.mu.Unlock()

	if !slices.Equal(tr.results, want) {
		t.Errorf("results = %q, want %q", tr.results, want)
	}

	tr.results = nil
}

var stale = string(segue.ErrDeadline.Code())

// watchThrough watches account/a in Go and over the gateway of a node.
func watchThrough(t *testing.T, n *seguetest.Node) []*transcript {
	t.Helper()

	c := newClient(t, client.Config{Gateways: []string{n.Addrs().Gateway}, Transport: n.HTTPClient().Transport})

	return []*transcript{record(node.Watch[amount](t.Context(), n.Node, "account/a", struct{}{})), record(quote.Watch(t.Context(), c, "a", struct{}{}))}
}

func wantAll(t *testing.T, transcripts []*transcript, want ...string) {
	t.Helper()

	for _, tr := range transcripts {
		tr.want(t, want...)
	}
}

func mustDeposit(t *testing.T, n *seguetest.Node) {
	t.Helper()

	if _, err := node.Call[amount](t.Context(), n.Node, "account/a", amount{1}); err != nil {
		t.Fatal(err)
	}
}

func TestWatchFollowsARolloutAndItsUndo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := seguetest.New(t)
		old := cluster.Start(node.Config{Shards: 2, Kinds: quotedAccounts(0)})
		next := cluster.Start(node.Config{Release: "1.1.0", Kinds: quotedAccounts(100)})
		all := append(watchThrough(t, old), watchThrough(t, next)...)

		cluster.Advance(time.Second)
		mustDeposit(t, old)
		cluster.Advance(time.Second)
		wantAll(t, all, "not_found", "1")

		cluster.Rollout("1.1.0")
		cluster.Advance(100 * time.Millisecond)
		wantAll(t, all, "101")

		cluster.Undo()
		cluster.Advance(100 * time.Millisecond)
		wantAll(t, all, "1")
	})
}

func TestWatchReportsAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := seguetest.New(t)
		owner := cluster.Start(node.Config{Shards: 1, Kinds: quotedAccounts(0), CallTimeout: time.Minute})
		other := cluster.Start(node.Config{Release: "1.1.0", Kinds: quotedAccounts(0), CallTimeout: time.Minute})

		cluster.Start(node.Config{Release: "1.1.0", Kinds: quotedAccounts(0), Voters: 3})
		cluster.Advance(20 * time.Second) // all become voters
		mustDeposit(t, owner)

		local, remote := watchThrough(t, owner), watchThrough(t, other)
		cluster.Advance(time.Second)
		wantAll(t, append(local, remote...), "1")

		cluster.Partition(owner)
		cluster.Advance(5 * time.Second)
		wantAll(t, remote, stale)
		cluster.Advance(2 * time.Second)
		wantAll(t, local, stale)

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		if events := readStream(ctx, t, owner); !strings.Contains(events, "lost contact with the quorum") {
			t.Errorf("the stream of a node without a quorum is %q", events)
		}

		cluster.Heal()
		cluster.Advance(15 * time.Second)
		wantAll(t, local, "1")
		wantAll(t, remote, "1")
	})
}

// readStream returns all events of a stream that must end.
func readStream(ctx context.Context, t *testing.T, n *seguetest.Node) string {
	t.Helper()

	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Addrs().Gateway+"/v1/call/account/a/quote", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}

	r.Header.Set("Accept", "text/event-stream")

	resp, err := n.HTTPClient().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	events, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("the stream did not end: %v", err)
	}

	return string(events)
}

func TestWatchFailsOverWithoutRepeating(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := seguetest.New(t)
		stays := cluster.Start(node.Config{Shards: 1, Kinds: quotedAccounts(0)})
		leaves := cluster.Start(node.Config{Kinds: quotedAccounts(0)})
		gateways := []string{leaves.Addrs().Gateway, stays.Addrs().Gateway}

		mustDeposit(t, stays)

		refused := gateways[1]
		c := newClient(t, client.Config{Gateways: gateways, Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == refused {
				return nil, errors.New("connection refused")
			}

			refused = ""

			return stays.HTTPClient().Transport.RoundTrip(r)
		})})
		tr := record(quote.Watch(t.Context(), c, "a", struct{}{}))

		cluster.Advance(time.Second)

		if err := cluster.Stop(leaves); err != nil {
			t.Fatal(err)
		}

		mustDeposit(t, stays)
		cluster.Advance(20 * time.Second) // several heartbeats
		tr.want(t, "1", "2")
	})
}

// scriptedStream answers each request with the same events, and then with an error or silence.
func scriptedStream(t *testing.T, heartbeat, events string, end error) *client.Client {
	t.Helper()

	return newClient(t, client.Config{Gateways: []string{"gateway.invalid"}, Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
		body, w := io.Pipe()

		go func() {
			if _, err := io.WriteString(w, events); err == nil && end == nil {
				<-r.Context().Done()
			}

			w.CloseWithError(end)
		}()

		return &http.Response{
			StatusCode: http.StatusOK, Body: body, Header: http.Header{"Content-Type": {"text/event-stream"}, "Segue-Heartbeat": {heartbeat}},
		}, nil
	})})
}

func TestWatchReportsASilentGateway(t *testing.T) {
	for heartbeat, limit := range map[string]time.Duration{"5s": 10 * time.Second, "15s": 30 * time.Second, "": 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			tr := record(quote.Watch(t.Context(), scriptedStream(t, heartbeat, "data: {\"Cents\":1}\n\ndata: {\"Cen", nil), "a", struct{}{}))

			time.Sleep(limit - time.Second) // simulated: just before the limit
			tr.want(t, "1")
			time.Sleep(2 * time.Second) // and just after it
			tr.want(t, stale, "1")
		})
	}
}

func TestWatchEndsAtAPermanentError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := seguetest.New(t).Start(node.Config{Shards: 1, Kinds: quotedAccounts(0), GatewayToken: "token"})
		cfg := client.Config{Gateways: []string{n.Addrs().Gateway}, Transport: n.HTTPClient().Transport}
		anonymous := newClient(t, cfg)
		cfg.Token = "token"

		for want, results := range map[error]iter.Seq2[amount, error]{
			client.ErrUnauthorized: quote.Watch(t.Context(), anonymous, "a", struct{}{}),
			segue.ErrBadRequest:    deposit.Watch(t.Context(), newClient(t, cfg), "a", amount{1}),
			io.ErrUnexpectedEOF:    quote.Watch(t.Context(), scriptedStream(t, "", ":\n\n", io.ErrUnexpectedEOF), "a", struct{}{}),
		} {
			var last error
			for _, err := range results {
				last = err
			}

			if !errors.Is(last, want) {
				t.Errorf("the watch ends with %v, want %v", last, want)
			}
		}
	})
}
