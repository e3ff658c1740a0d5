//go:build scenarios

package service_test

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// wantPage checks that a page of a node's listener contains some texts.
func wantPage(t *testing.T, n *seguetest.Node, target string, texts ...string) {
	t.Helper()

	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+target, nil)
	req.Header.Set("Authorization", "Bearer "+testcluster.AdminToken)

	resp, err := n.HTTPClient().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	page, _ := io.ReadAll(resp.Body)

	for _, text := range texts {
		if !strings.Contains(string(page), text) {
			t.Errorf("%s lacks %q:\n%s", target, text, page)
		}
	}
}

func wantTrouble(t *testing.T, c *seguetest.Cluster, want admin.TroubleCounts) []admin.Fault {
	t.Helper()

	for _, n := range c.Nodes() {
		if s, err := n.Admin().Status(t.Context()); err != nil || s.Trouble != want {
			t.Errorf("the status counts %+v, %v; want %+v", s.Trouble, err, want)
		}
	}

	got, err := c.Admin().Trouble(t.Context())
	if err != nil || got.Counts != want || len(got.Errors) > 0 {
		t.Fatalf("Trouble() = %+v, %v; want the counts %+v", got, err, want)
	}

	return got.Faults
}

func blockedHandler(open <-chan struct{}) func(*node.Turn, *counter) error {
	return func(*node.Turn, *counter) error {
		<-open

		return nil
	}
}

func TestFaultsAreVisibleUntilRepaired(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		open := make(chan struct{})
		cfg := release("1.0.0", node.WithLimits(handoff.Limits{Mailbox: 2}), action("hang", blockedHandler(open)),
			action("send", func(t *node.Turn, _ *counter) error { return t.Send("c/broken", tick{}) }))
		cfg.Shards = 4
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(cfg)

		unblock := sync.OnceFunc(func() { close(open) })
		defer unblock()

		expect(t, n, "broken", "add", 1)
		must(t, testcluster.Poison(t.Context(), n.Admin(), "c/broken", "a bug"))
		expect(t, n, "sender", "send", 0)

		var calls sync.WaitGroup

		for range 5 {
			calls.Go(func() { _ = ask(t, n, "slow", "hang") }) // some are refused
		}

		c.Start(node.Config{Release: "1.0.1", Kinds: cfg.Kinds}) // has no processes, and must know of the faults
		c.Advance(16 * time.Second)

		faults := wantTrouble(t, c, admin.TroubleCounts{Poisoned: 1, Stuck: 1, FullMailboxes: 1, DeadLetters: 1})
		if !slices.EqualFunc(faults, []string{"poisoned c/broken", "stuck c/slow", "mailbox_full c/slow", "dead_letters c/sender"},
			func(f admin.Fault, want string) bool { return string(f.Type)+" "+f.Process == want }) {
			t.Fatalf("faults: %+v", faults)
		}

		if !strings.Contains(faults[1].Stack, "trouble_test.go") || strings.Count(n.Logs(), "handler is stuck") != 1 {
			t.Errorf("want the handler's stack and one warning, got %q and\n%s", faults[1].Stack, n.Logs())
		}

		wantPage(t, n, n.Addrs().Admin, "1 poisoned process", "segue processes get c/broken", "trouble_test.go")
		wantPage(t, n, n.Addrs().Ops+"/metrics", "segue_poisoned_processes 1", "segue_stuck_handlers 1", "segue_full_mailboxes 1",
			"segue_dead_letters 1", `segue_messages_total{kind="c",message="send",result="ok"} 1`, `segue_message_seconds_count{kind="c",message="send"} 1`)

		unblock()
		calls.Wait()

		if _, err := n.Admin().ResetProcess(t.Context(), "c/broken"); err != nil {
			t.Fatal(err)
		}

		c.Advance(40 * time.Second)
		wantTrouble(t, c, admin.TroubleCounts{DeadLetters: 1})
	})
}

func TestFailingStoreIsVisible(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		n := s.start(release("1.0.0"))
		add(t, n, "k", 1)

		s.database.Inject(memstore.Faults{Write: store.ErrUnavailable})
		defer s.database.Inject(memstore.Faults{})

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()

		if _, err := node.Ask[counter](ctx, n.Node, "c/k", "add", none{}); err == nil {
			t.Fatal("a write succeeded without the store")
		}

		s.Advance(10 * time.Second)
		wantPage(t, n, n.Addrs().Admin+"/v1/status", "degraded", "storage failing")
		wantPage(t, n, n.Addrs().Admin, "storage failing")
		wantPage(t, n, n.Addrs().Ops+"/metrics", "segue_store_failing 1")
	})
}

func TestTopRanksProcesses(t *testing.T) {
	t.Parallel()

	type note struct {
		Text string `msgpack:"t"`
	}

	synctest.Test(t, func(t *testing.T) {
		cfg := release("1.0.0", action("nap", func(*node.Turn, *counter) error { time.Sleep(200 * time.Millisecond); return nil }))
		cfg.Kinds = append(cfg.Kinds, node.NewKind(schema.MustDefine[note]("note", 1),
			node.On("fill", func(_ *node.Turn, s *note, _ none) (none, error) {
				s.Text = strings.Repeat("x", 5000)
				return none{}, nil
			})))
		cfg.Shards = 4
		n := testcluster.Volatile(seguetest.New(t)).Start(cfg)

		if _, err := node.Ask[none](t.Context(), n.Node, "note/big", "fill", none{}); err != nil {
			t.Fatal(err)
		}

		var load sync.WaitGroup

		load.Go(func() {
			time.Sleep(time.Second)

			for _, key := range append(slices.Repeat([]string{"hot"}, 30), "slow") {
				if err := ask(t, n, key, map[string]string{"hot": "add", "slow": "nap"}[key]); err != nil {
					t.Error(err)
				}
			}
		})

		top, err := n.Admin().Top(t.Context(), 3*time.Second, 1)
		load.Wait()

		if err != nil || len(top.Busiest) != 1 || len(top.Slowest) != 1 || len(top.Largest) != 1 {
			t.Fatalf("Top() = %+v, %v; want one process in each ranking", top, err)
		}

		if b := top.Busiest[0]; b.Process != "c/hot" || b.TurnsPerSecond != 10 {
			t.Errorf("busiest: %+v", b)
		}

		if s := top.Slowest[0]; s.Process != "c/slow" || s.Message != "nap" || s.MeanMS < 200 {
			t.Errorf("slowest: %+v", s)
		}

		if l := top.Largest[0]; l.Process != "note/big" || l.Bytes < 5000 {
			t.Errorf("largest: %+v", l)
		}
	})
}
