package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	// A parcel is passed along a route. Each stop but the last sends it on as often as Copies says.
	parcel struct {
		Route  []string
		Copies int
		Load   string
	}
	// A circular goes to several depots, and skips those that are full.
	circular struct {
		To   []string
		Load string
	}
)

var heavyLoad = strings.Repeat("x", 200<<10)

func passParcel(t *node.Turn, c *counter, m parcel) (struct{}, error) {
	if len(m.Route) == 0 {
		c.N++

		return struct{}{}, nil
	}

	for range max(m.Copies, 1) {
		if err := t.Send("depot/"+m.Route[0], parcel{Route: m.Route[1:], Load: m.Load}); err != nil {
			return struct{}{}, fmt.Errorf("pass it on: %w", err)
		}
	}

	return struct{}{}, nil
}

// depotKind counts the parcels that end at a depot. Those whose keys begin with "closed" do not start while that is set.
func depotKind(closed *atomic.Bool) node.Kind {
	return node.NewKind(schema.MustDefine[counter]("depot", 1), retryEvery(time.Second, 3),
		node.On("pass", passParcel),
		node.On("circulate", func(t *node.Turn, _ *counter, m circular) (skipped sum, _ error) {
			for _, to := range m.To {
				if err := t.Send("depot/"+to, parcel{Load: m.Load}); errors.Is(err, segue.ErrMailboxFull) {
					skipped.N++
				} else if err != nil {
					return skipped, err
				}
			}

			return skipped, nil
		}),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum{c.N}, nil }),
		node.OnActivate(func(_ context.Context, key string, _ *counter) (func(node.Reason), error) {
			if strings.HasPrefix(key, "closed") && closed.Load() {
				return nil, errors.New("it is closed")
			}

			return func(node.Reason) {}, nil
		}))
}

// withDepots runs a test on one node, while the closed depots are closed.
func withDepots(t *testing.T, test func(t *testing.T, c *nodes, closed *atomic.Bool)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var closed atomic.Bool

		closed.Store(true)

		c := newNodes(t, node.Config{Shards: 4, Kinds: []node.Kind{depotKind(&closed)}})
		test(t, c, &closed)
		wantDeadMail(t, c.Node(0), 0, "")
	})
}

func wantWaitingInStatus(t *testing.T, c *nodes, want bool) {
	t.Helper()

	s, err := c.Node(0).Admin().Status(t.Context())
	if err != nil || strings.Contains(fmt.Sprint(s), "waiting for a full process of kind depot") != want {
		t.Errorf("the status is %+v (%v); it should report waiting messages: %t", s, err, want)
	}
}

// The outage outlasts the attempts of the relay.
func TestFullQueueHoldsUpARelayAndThenItsCallers(t *testing.T) {
	withDepots(t, func(t *testing.T, c *nodes, closed *atomic.Bool) {
		t.Helper()

		var accepted int64

		for range 30 {
			_, err := node.Call[struct{}](t.Context(), c.Node(0).Node, "depot/entry", parcel{Route: []string{"relay", "closed"}, Load: heavyLoad})
			if err == nil {
				accepted++
			} else if segue.CodeOf(err) != segue.ErrMailboxFull.Code() {
				t.Fatal(err)
			}

			c.Advance(time.Second)
		}

		if accepted != 20 {
			t.Errorf("%d parcels were accepted, want 20, which fill two queues", accepted)
		}

		wantWaitingInStatus(t, c, true)
		closed.Store(false)
		c.Advance(time.Minute)
		wantSum(t, c.Node(0), "depot/closed", accepted)
		wantWaitingInStatus(t, c, false)
	})
}

func TestFullQueueHoldsUpOnlyItsReceiver(t *testing.T) {
	withDepots(t, func(t *testing.T, c *nodes, _ *atomic.Bool) {
		t.Helper()

		var skipped int64

		for range 30 {
			skipped += mustCall[sum](t, c.Node(0), "depot/room", circular{To: []string{"closed", "open"}, Load: heavyLoad}).N
			c.Advance(time.Second)
		}

		wantSum(t, c.Node(0), "depot/open", 30)

		if skipped != 20 {
			t.Errorf("%d parcels were skipped, want 20", skipped)
		}
	})
}

func TestBroadcastReachesTenThousand(t *testing.T) {
	withDepots(t, func(t *testing.T, c *nodes, _ *atomic.Bool) {
		t.Helper()

		all := circular{Load: strings.Repeat("x", 100)}
		for i := range 10_000 {
			all.To = append(all.To, fmt.Sprint(i))
		}

		mustCall[sum](t, c.Node(0), "depot/room", all)
		c.Advance(10 * time.Second)

		for _, key := range all.To {
			wantSum(t, c.Node(0), "depot/"+key, 1)
		}
	})
}

// Each process of a ring fills its queue to the next one in one turn.
func TestCycleOfFullQueuesDrains(t *testing.T) {
	t.Parallel()

	for _, size := range []int{1, 2, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pass := func(t *node.Turn, c *counter, m parcel) (struct{}, error) {
					if m.Copies > 0 {
						time.Sleep(time.Second) // simulated: all calls run before any message
					}

					return passParcel(t, c, m)
				}
				c := newNodes(t, node.Config{Shards: 4, Kinds: []node.Kind{node.NewKind(schema.MustDefine[counter]("depot", 1), node.On("pass", pass),
					node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum{c.N}, nil }))}})

				for i := range size {
					route := []string{fmt.Sprint((i + 1) % size), fmt.Sprint((i + 2) % size), fmt.Sprint((i + 3) % size)}

					go func() {
						if _, err := node.Call[struct{}](t.Context(), c.Node(0).Node, fmt.Sprint("depot/", i), parcel{route, 10, heavyLoad}); err != nil {
							t.Error(err)
						}
					}()
				}

				c.Advance(3 * time.Minute)

				for i := range size {
					wantSum(t, c.Node(0), fmt.Sprint("depot/", i), 10)
				}

				wantDeadMail(t, c.Node(0), 0, "")
			})
		})
	}
}
