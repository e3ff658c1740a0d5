package node_test

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func TestAbandonedCallsDoNotRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64

		work := func(*node.Turn, *counter, struct{}) (sum, error) {
			time.Sleep(time.Second)

			return sum{runs.Add(1)}, nil
		}
		cfg := node.Config{Kinds: []node.Kind{
			node.NewKind(schema.MustDefine[counter]("slow", 1), node.On("write", work), node.Query("read", work)),
		}}

		for _, n := range newNodes(t, cfg, cfg).Nodes() { // the owner and another node
			for _, message := range []string{"write", "read"} {
				runs.Store(0)
				abandonCalls(t, n, message)

				if got := runs.Load(); got != 3 {
					t.Errorf("%q through %s ran %d times, want 3", message, n.Name(), got)
				}
			}
		}
	})
}

// abandonCalls queues ten calls. All callers leave except the first, the last, and one that shares a request ID with
// a caller that leaves.
func abandonCalls(t *testing.T, n *testcluster.Node, message string) {
	t.Helper()

	var wg sync.WaitGroup

	impatient, leave := context.WithCancel(t.Context())

	for i, id := range []int{0, 1, 2, 3, 3, 4, 4, 5, 6, 7} {
		stays := i == 0 || i == 4 || i == 9

		wg.Go(func() {
			ctx := impatient
			if stays {
				ctx = t.Context()
			}

			resp, err := n.Request(ctx, http.MethodPost, n.Addrs().Gateway+"/v1/call/slow/1/"+message, "", "Content-Type", "application/json",
				"Segue-Request-Id", fmt.Sprint(n.Name(), "-", id), "Segue-Timeout", fmt.Sprint(20+i, "s"))
			if stays && (err != nil || resp.Status != http.StatusOK) {
				t.Errorf("call %d = %+v, %v", i, resp, err)
			}
		})
		time.Sleep(50 * time.Millisecond)
	}

	leave()
	wg.Wait()
}

func TestOverloadOfGatewayByDeadOwner(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()
		l.start(node.Config{Expect: 3, Join: l.seeds(1, 2, 3)}, 1, 2, 3)
		l.awaitOneCluster()

		n, dead := l.byID[1], l.byID[3]
		owners, err := n.Admin().Owners(t.Context(), admin.OwnerFilter{})
		if err != nil {
			t.Fatal(err)
		}

		var (
			wg     sync.WaitGroup
			failed atomic.Int64
		)

		ctx, cancel := context.WithCancel(t.Context())

		l.Partition(dead)
		time.Sleep(6 * time.Second) // allows for an election, in case the partitioned node was the leader

		for i := range 4 * httpapi.DefaultMaxInFlight {
			addr := segue.Address{Kind: "counter", Key: fmt.Sprint(i)}
			healthy := owners[segue.ShardOf(addr, 6)].Owner != dead.Name().String()

			wg.Go(func() {
				resp, err := n.Request(ctx, http.MethodPost, n.Addrs().Gateway+"/v1/call/"+addr.String()+"/add", "{}", "Content-Type", "application/json")
				if healthy && (err != nil || resp.Status != http.StatusOK) {
					failed.Add(1)
				}
			})
			time.Sleep(time.Millisecond)
		}

		time.Sleep(time.Second)
		cancel()
		wg.Wait()
		l.Heal()
		l.awaitOneCluster()

		if got := failed.Load(); got > 0 {
			t.Errorf("%d calls to healthy nodes failed", got)
		}
	})
}

func TestBacklogNeedsFewGoroutines(t *testing.T) { // not parallel: it counts the program's goroutines
	synctest.Test(t, func(t *testing.T) {
		const senders = 1500

		var received atomic.Int64

		open := make(chan struct{})
		mailer := node.NewKind(schema.MustDefine[wallet]("mailer", 1), node.On("paid", func(*node.Turn, *wallet, paid) (struct{}, error) {
			<-open
			received.Add(1)

			return struct{}{}, nil
		}))
		c := newNodes(t, node.Config{Kinds: []node.Kind{walletKind(), mailer}})
		n, before := c.Node(0), runtime.NumGoroutine()

		for i := range senders {
			mustCall[struct{}](t, n, fmt.Sprint("wallet/", i), spend{To: []string{"mailer/1", "wallet/other"}, Cents: 1})
		}

		c.Advance(7 * time.Second)

		if got := cents(t, n, "wallet/other"); got != senders {
			t.Errorf("another receiver has %d of %d messages", got, senders)
		}

		if added := runtime.NumGoroutine() - before; added > senders/10 {
			t.Errorf("%d pending messages use %d goroutines", senders, added)
		}

		close(open)
		c.Advance(time.Minute)

		if got := received.Load(); got != senders {
			t.Errorf("the mailer received %d messages, want %d", got, senders)
		}
	})
}

// offerLoad calls a process at a fixed interval for some time, and hangs up on each call after timeout. It returns which
// calls succeeded; read that only after wg is done.
func offerLoad(t *testing.T, wg *sync.WaitGroup, n *testcluster.Node, every, length, timeout time.Duration) []bool {
	t.Helper()

	answered := make([]bool, length/every)

	for i := range answered {
		wg.Go(func() {
			ctx, hangUp := context.WithCancel(t.Context())
			defer hangUp()

			time.AfterFunc(timeout, hangUp)

			_, err := node.Ask[struct{}](ctx, n.Node, "slow/1", "work", nil)
			answered[i] = err == nil
		})
		time.Sleep(every)
	}

	return answered
}

func TestOverloadEndsWithItsCause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const turn, calm, timeout, length = 200 * time.Millisecond, 290 * time.Millisecond, 3010 * time.Millisecond, 30 * time.Second

		cfg := node.Config{Kinds: []node.Kind{node.NewKind(schema.MustDefine[counter]("slow", 1),
			node.On("work", func(*node.Turn, *counter, struct{}) (struct{}, error) {
				time.Sleep(turn)

				return struct{}{}, nil
			}))}}
		cfg.BalanceAfter = time.Hour // a call that a handoff has forwarded cannot be withdrawn
		successes := func(calls []bool) float64 {
			return float64(len(slices.DeleteFunc(calls, func(ok bool) bool { return !ok })))
		}

		for _, n := range newNodes(t, cfg, cfg).Nodes() { // the owner and another node
			var wg sync.WaitGroup

			atCapacity := offerLoad(t, &wg, n, turn, length, timeout)
			burst := offerLoad(t, &wg, n, turn/5, length, timeout)
			after := offerLoad(t, &wg, n, calm, length, timeout)
			wg.Wait()

			var recovery time.Duration

			for i, ok := range after {
				if !ok {
					recovery = time.Duration(i+1) * calm
				}
			}

			goodput := successes(burst) / successes(atCapacity)
			t.Logf("through %s: goodput %.2fx of that at capacity, recovery in %.2fx the timeout", n.Name(), goodput, recovery.Seconds()/timeout.Seconds())

			if goodput < 0.9 || recovery > timeout {
				t.Error("want a goodput of at least 0.9x, and a recovery within the timeout")
			}
		}
	})
}
