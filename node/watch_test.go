package node_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// viewer watches a counter, and knows its newest value: -1 for none.
type viewer struct {
	newest atomic.Int64
	came   atomic.Int64 // answers
}

func (v *viewer) watch(ctx context.Context, t *testing.T, n *node.Node, process string) {
	t.Helper()
	v.newest.Store(-1)

	for s, err := range node.Watch[sum](ctx, n, process, struct{}{}) {
		switch last := v.newest.Load(); {
		case errors.Is(err, segue.ErrNotFound):
			s.N = -1
		case err != nil:
			t.Errorf("%s through %s: %v", process, n.Name(), err)
		case s.N < last:
			t.Errorf("%s through %s was %d, and is %d", process, n.Name(), last, s.N)
		case s.N == last:
			t.Errorf("%s through %s is %d again", process, n.Name(), last)
		}

		v.came.Add(1)
		v.newest.Store(s.N)
	}
}

// hintWithin is less than the time after which a watcher asks again in any case.
const hintWithin = 20 * time.Second

// A watcher on any node promptly sees each change of a process: during a session, in the bake, and after a node
// has left. No change is found only by polling.
func TestWatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 8}, node.Config{Kinds: kinds, Release: "1.0.1"}, node.Config{Kinds: kinds, Release: "0.9.0"})
		watching, stop := context.WithCancel(c.ctx)

		var (
			wg      sync.WaitGroup
			viewers [3][4]viewer
			written [4]int64
		)

		for i := range viewers {
			for j := range viewers[i] {
				wg.Go(func() { viewers[i][j].watch(watching, t, c.Node(i).Node, fmt.Sprintf("counter/%d", j)) })
			}
		}

		change := func() {
			for j := range written {
				r, err := node.Call[sum](c.ctx, c.Node(j%2).Node, fmt.Sprintf("counter/%d", j), add{By: 1})
				if err != nil {
					t.Error(err)
				}

				written[j] = r.N
			}

			c.AwaitWithin(hintWithin, fmt.Sprintf("all see %v", written), func() bool {
				for i := range viewers {
					for j := range viewers[i] {
						if viewers[i][j].newest.Load() != written[j] {
							return false
						}
					}
				}

				return true
			})
		}

		change()

		operator := c.Node(0).Admin()

		for _, to := range []string{"1.0.1", "1.0.0", "1.0.1"} {
			c.begin(operator, admin.StartRequest{To: to, BakeMS: 200})

			for moving := true; moving; {
				change()

				r, err := operator.Rollout(c.ctx, 0)
				if err != nil {
					t.Fatal(err)
				}

				moving = !r.Phase.Ended()
			}
		}

		stop()
		wg.Wait()

		for i := range viewers {
			for j := range viewers[i] {
				if came := viewers[i][j].came.Load(); came > written[j]+2 {
					t.Errorf("%d changes gave %d answers", written[j], came)
				}
			}
		}

		t.Logf("%v changes", written)
	})
}

// During a session the owner does not run what has moved already, and tells of it all the
// same. The session is kept open by a turn that does not end.
func TestWatchInASession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type hold struct{}

		release := make(chan struct{})
		kinds := func(ran *atomic.Int64) []node.Kind {
			return []node.Kind{node.NewKind(schema.MustDefine[counter]("counter", 1),
				node.On("hold", func(*node.Turn, *counter, hold) (hold, error) { <-release; return hold{}, nil }),
				node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) {
					ran.Add(1)

					c.N += m.By

					return sum{c.N}, nil
				}),
				node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
			)}
		}

		var old, ran atomic.Int64

		c := newNodes(t, node.Config{Kinds: kinds(&old), Shards: 1, HandoffTimeout: hintWithin, DrainTimeout: 2 * hintWithin},
			node.Config{Kinds: kinds(&ran), Release: "1.0.1"})

		var wg sync.WaitGroup
		defer wg.Wait()
		defer close(release)

		wg.Go(func() {
			if _, err := node.Call[hold](c.ctx, c.Node(0).Node, "counter/held", hold{}); err != nil {
				t.Error(err)
			}
		})

		ctx, stop := context.WithTimeout(c.ctx, hintWithin)
		defer stop()

		c.begin(c.Node(0).Admin(), admin.StartRequest{To: "1.0.1"})

		write := func() (written int64) {
			return mustCall[sum](t, c.Node(0), "counter/a", add{By: 1}).N
		}

		c.AwaitWithin(hintWithin, "the counter runs at the target", func() bool { write(); return ran.Load() > 0 })

		var v viewer

		watching, end := context.WithCancel(ctx)
		defer end()

		wg.Go(func() { v.watch(watching, t, c.Node(1).Node, "counter/a") })

		for range 10 {
			c.awaitPage(c.Node(0), "/metrics", http.StatusOK, "\nsegue_watchers 1\n")

			written := write()
			c.AwaitWithin(hintWithin, fmt.Sprintf("the watcher sees %d", written), func() bool { return v.newest.Load() == written })
		}
	})
}

// Watchers see a process end and start again.
func TestWatchAnEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type end struct{}

		kind := counterWith(schema.MustDefine[counter]("counter", 1), node.On("end", func(t *node.Turn, _ *counter, _ end) (end, error) {
			t.End()

			return end{}, nil
		}))
		c := newNodes(t, node.Config{Kinds: []node.Kind{kind}})
		ctx, cancel := context.WithTimeout(c.ctx, soon)

		defer cancel()

		var got []string

		for s, err := range node.Watch[sum](ctx, c.Node(0).Node, "counter/a", struct{}{}) {
			got = append(got, fmt.Sprint(s.N, " ", segue.CodeOf(err)))

			switch len(got) {
			case 1, 4:
				_, err = node.Call[sum](ctx, c.Node(0).Node, "counter/a", add{By: 1})
			case 2:
				_, err = node.Call[sum](ctx, c.Node(0).Node, "counter/a", add{By: 1})
			case 3:
				_, err = node.Call[end](ctx, c.Node(0).Node, "counter/a", end{})
			case 5:
				cancel()
			}

			if err != nil {
				t.Fatal(err)
			}
		}

		if want := "[0 not_found 1  2  0 not_found 1 ]"; fmt.Sprint(got) != want {
			t.Errorf("Watch yielded %v, want %s", got, want)
		}
	})
}

// A permanent error ends the sequence.
func TestWatchRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind()}})

		for _, tt := range []struct {
			process string
			message any
			want    string
		}{
			{"counter/a", add{By: 1}, `"add" is not a query`},
			{"counter", struct{}{}, "counter"},
			{"basket/a", struct{}{}, `kind "basket"`},
			{"counter/a", time.Now(), "no message of type time.Time"},
		} {
			n := 0
			for _, err := range node.Watch[sum](c.ctx, c.Node(0).Node, tt.process, tt.message) {
				n++

				says(t, err, tt.want)
			}

			if n != 1 {
				t.Errorf("Watch of %s yielded %d times, want once", tt.process, n)
			}
		}

		for _, err := range node.Watch[add](c.ctx, c.Node(0).Node, "counter/a", struct{}{}) {
			says(t, err, "replies to", "node_test.sum")
		}
	})
}

// A client of the gateway watches through HTTP. When its node stops, the stream ends at
// once, and it goes on at another one.
func TestWatchOverHTTP(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 8}, node.Config{Kinds: kinds, Release: "1.0.1"})

		leaves, stays := c.Node(0), c.Node(1)

		open := func(n *testcluster.Node) *bufio.Scanner {
			req, err := http.NewRequestWithContext(c.ctx, http.MethodGet, "http://"+n.Addrs().Gateway+"/v1/call/counter/a/get", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}

			req.Header.Set("Accept", "text/event-stream")

			resp, err := n.HTTPClient().Do(req)
			if err != nil {
				t.Fatal(err)
			}

			t.Cleanup(func() { _ = resp.Body.Close() })

			return bufio.NewScanner(resp.Body)
		}

		next := func(s *bufio.Scanner) string {
			for s.Scan() {
				if data, ok := strings.CutPrefix(s.Text(), "data: "); ok {
					return data
				}
			}

			return ""
		}

		write := func() {
			if _, err := node.Call[sum](c.ctx, stays.Node, "counter/a", add{By: 1}); err != nil {
				t.Error(err)
			}
		}

		first := open(leaves)
		if got := next(first); !strings.Contains(got, `"code":"not_found"`) {
			t.Errorf("of a counter that is not there the first event is %s", got)
		}

		write()

		if got := next(first); got != `{"N":1}` {
			t.Errorf("the first change gives %s", got)
		}

		if err := c.Stop(leaves); err != nil { // fails if the stream has to be cut off
			t.Error(err)
		}

		if got := next(first); got != "" || first.Err() != nil {
			t.Errorf("when the node stops there is still %q, %v", got, first.Err())
		}

		second := open(stays)
		if got := next(second); got != `{"N":1}` {
			t.Errorf("at the other node it is %s", got)
		}

		write()

		if got := next(second); got != `{"N":2}` {
			t.Errorf("the next change gives %s there", got)
		}
	})
}
