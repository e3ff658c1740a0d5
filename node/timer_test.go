package node_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// alarm counts how often each of its timers fired.
type alarm struct{ Fired map[string]int64 }

type ring struct{ ID string }

type cancel struct{ ID string }

type wake struct {
	ID    string
	After int64 // milliseconds
}

func alarmKind() node.Kind {
	return node.NewKind(schema.MustDefine[alarm]("alarm", 1),
		node.On("wake", func(t *node.Turn, _ *alarm, m wake) (struct{}, error) {
			return struct{}{}, t.After(m.ID, time.Duration(m.After)*time.Millisecond, ring{m.ID})
		}),
		node.On("cancel", func(t *node.Turn, _ *alarm, m cancel) (struct{}, error) { t.Cancel(m.ID); return struct{}{}, nil }),
		node.On("ring", func(_ *node.Turn, a *alarm, m ring) (struct{}, error) {
			if a.Fired == nil {
				a.Fired = map[string]int64{}
			}

			a.Fired[m.ID]++

			return struct{}{}, nil
		}),
		node.Query("fired", func(_ *node.Turn, a *alarm, _ struct{}) (alarm, error) { return *a, nil }),
	)
}

// alarms is the number of processes with timers.
const alarms = 60

func alarmOf(i int) string { return fmt.Sprintf("alarm/%d", i) }

// setAlarms sets timers that are due before, while and after their processes
// move, and some that are cancelled or set again.
func setAlarms(t *testing.T, c *nodes) {
	t.Helper()

	n := c.Node(0)

	for i := range alarms {
		for id, after := range map[string]int64{"spread": int64(i * 12), "late": 900, "never": 600, "replaced": 700} {
			mustCall[struct{}](t, n, alarmOf(i), wake{ID: id, After: after})
		}

		mustCall[struct{}](t, n, alarmOf(i), cancel{"never"})

		mustCall[struct{}](t, n, alarmOf(i), wake{ID: "replaced", After: 800})
	}
}

// checkAlarms waits until all timers have fired, and checks that each did once
// and the cancelled ones never.
func checkAlarms(t *testing.T, c *nodes) {
	t.Helper()

	for i := range alarms {
		var got alarm

		c.Await(alarmOf(i)+" has fired all of its timers", func() bool {
			var err error
			got, err = node.Ask[alarm](c.ctx, c.Node(0).Node, alarmOf(i), "fired", nil)

			return err == nil && got.Fired["spread"] > 0 && got.Fired["late"] > 0 && got.Fired["replaced"] > 0
		})

		if len(got.Fired) != 3 || got.Fired["spread"]+got.Fired["late"]+got.Fired["replaced"] != 3 {
			t.Errorf("%s fired %v, want spread, late and replaced once each", alarmOf(i), got.Fired)
		}
	}
}

// A timer that is to wait for as long as a duration can be does, and is not due at once.
func TestTimerForEver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{alarmKind()}})
		n := c.Node(0)

		for _, m := range []wake{{"forever", math.MaxInt64 / int64(time.Millisecond)}, {"soon", 1}} {
			mustCall[struct{}](t, n, "alarm/1", m)
		}

		var got alarm

		c.Await("the second timer fires", func() bool {
			var err error
			got, err = node.Ask[alarm](c.ctx, n.Node, "alarm/1", "fired", nil)

			return err == nil && got.Fired["soon"] == 1
		})

		if got.Fired["forever"] != 0 {
			t.Error("the timer that waits for ever has fired before the one that was due")
		}
	})
}

type (
	docket struct {
		Ends  time.Time
		Early time.Duration // the most by which a timer has preceded Ends
		Done  []string
	}
	docketPlan struct{ Items []string }
	docketItem struct{ Name string }
)

// The clocks of the nodes differ by less than Segue corrects.
func TestTimersKeepTheirDeadlineAndOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const delay, dockets = time.Minute, 24

		kinds := []node.Kind{node.NewKind(schema.MustDefine[docket]("docket", 1),
			node.On("plan", func(t *node.Turn, a *docket, m docketPlan) (_ struct{}, err error) {
				a.Ends = t.Now().Add(delay)
				for _, name := range m.Items {
					err = errors.Join(err, t.After(name, delay, docketItem{name}))
				}

				return struct{}{}, err
			}),
			node.On("do", func(t *node.Turn, a *docket, m docketItem) (struct{}, error) {
				a.Early, a.Done = max(a.Early, a.Ends.Sub(t.Now())), append(a.Done, m.Name)

				return struct{}{}, nil
			}),
			node.Query("get", func(_ *node.Turn, a *docket, _ struct{}) (docket, error) { return *a, nil }))}

		c := newFaultyNodes(t)
		c.Protect()

		start := func(name string, skew time.Duration) {
			c.Start(node.Config{
				Name: name, Machine: name, Shards: 6, Kinds: kinds, WallClock: func() time.Time { return time.Now().Add(skew) },
			})
		}

		start("ahead", 20*time.Millisecond)
		start("behind", -20*time.Millisecond)
		start("exact", 0)
		c.Advance(20 * time.Second)

		items := strings.Fields("reserve charge pack ship mail")
		for i := range dockets {
			mustCall[struct{}](t, c.Node(1), fmt.Sprint("docket/", i), docketPlan{items})
		}

		c.Kill(c.Node(0))
		c.Advance(20 * time.Second)
		start("late", -30*time.Millisecond)
		c.MustStop(c.Node(2))
		c.Advance(2 * delay)

		for i := range dockets {
			if got := mustCall[docket](t, c.Node(1), fmt.Sprint("docket/", i), struct{}{}); got.Early > 0 || !slices.Equal(got.Done, items) {
				t.Errorf("docket %d = %+v, want %q, and none early", i, got, items)
			}
		}
	})
}

// A timer that replaces a due one does not inherit its place in the mailbox, ahead of an equal timer that was set earlier.
func TestReplacedTimerKeepsTheOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{node.NewKind(schema.MustDefine[docket]("docket", 1),
			node.On("plan", func(t *node.Turn, _ *docket, m docketPlan) (_ struct{}, err error) {
				for _, name := range m.Items {
					err = errors.Join(err, t.After(name, time.Second, docketItem{name}))
				}

				return struct{}{}, err
			}),
			node.On("do", func(t *node.Turn, a *docket, m docketItem) (_ struct{}, err error) {
				a.Done = append(a.Done, m.Name)
				if m.Name == "replan" {
					time.Sleep(time.Millisecond) // simulated time, in which the former timer "ship" enters the mailbox

					err = errors.Join(t.After("pack", 0, docketItem{"pack"}), t.After("ship", 0, docketItem{"ship"}))
				}

				return struct{}{}, err
			}),
			node.Query("get", func(_ *node.Turn, a *docket, _ struct{}) (docket, error) { return *a, nil }))}})

		mustCall[struct{}](t, c.Node(0), "docket/1", docketPlan{[]string{"replan", "ship"}})
		c.Advance(2 * time.Second)

		got, want := mustCall[docket](t, c.Node(0), "docket/1", struct{}{}), []string{"replan", "pack", "ship"}
		if !slices.Equal(got.Done, want) {
			t.Errorf("the timers fired as %q, want %q", got.Done, want)
		}
	})
}
