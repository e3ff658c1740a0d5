package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A purse has coins. The next release knows other currencies than dollars, which
// cannot go back, and has no room for its owner.
type (
	oldPurse struct {
		Cents int64
		Owner string
		Coins section.Map[string, string]
	}
	purse struct {
		Cents    int64
		Currency string
		Coins    section.Map[string, string]
	}

	stuff struct {
		Owner string
		Coins int64
	}
	exchange struct{ Currency string }
	earn     struct {
		Cents int64
		After int64 // milliseconds
	}
	oldPay struct{ Cents int64 }
	pay    struct {
		Cents    int64
		Currency string
	}
	inside struct {
		Cents, Coins int64
		Currency     string
		Owner        string
	}
)

func oldPurseKind(options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[oldPurse]("purse", 1), append(options,
		node.On("stuff", func(_ *node.Turn, p *oldPurse, m stuff) (struct{}, error) {
			p.Owner = m.Owner
			for i := range m.Coins {
				p.Coins.Set(title(int(i)), strings.Repeat("x", 300))
			}

			return struct{}{}, nil
		}),
		node.On("pay", func(_ *node.Turn, p *oldPurse, m oldPay) (struct{}, error) {
			p.Cents += m.Cents

			return struct{}{}, nil
		}),
		node.Query("look", func(_ *node.Turn, p *oldPurse, _ struct{}) (inside, error) {
			return inside{Cents: p.Cents, Coins: int64(p.Coins.Len()), Currency: "USD", Owner: p.Owner}, nil
		}),
	)...)
}

func purseKind(options ...node.KindOption) node.Kind {
	same := func(s string) (string, error) { return s, nil }
	dollars := func(s string) (string, error) {
		if s != "USD" {
			return "", fmt.Errorf("%s is no dollar", s)
		}

		return s, nil
	}
	currency := []schema.Op{schema.Add("Currency", "USD"), schema.Convert("Currency", same, dollars)}

	return node.NewKind(
		schema.MustDefine[purse]("purse", 2, schema.Lens(1, "Purses have a currency, and no owner.", append(currency, schema.Drop("Owner", ""))...)),
		append(options,
			node.On("exchange", func(_ *node.Turn, p *purse, m exchange) (struct{}, error) {
				p.Currency = m.Currency

				return struct{}{}, nil
			}),
			node.On("earn", func(t *node.Turn, p *purse, m earn) (struct{}, error) {
				return struct{}{}, t.After("pay", time.Duration(m.After)*time.Millisecond, pay{m.Cents, p.Currency})
			}),
			node.On("pay", func(_ *node.Turn, p *purse, m pay) (struct{}, error) {
				if p.Currency != m.Currency {
					return struct{}{}, errors.New("other money")
				}

				p.Cents += m.Cents

				return struct{}{}, nil
			}, node.MessageSteps(schema.Lens(1, "Payments have a currency.", currency...))),
			node.Query("look", func(_ *node.Turn, p *purse, _ struct{}) (inside, error) {
				return inside{Cents: p.Cents, Coins: int64(p.Coins.Len()), Currency: p.Currency}, nil
			}),
		)...)
}

// purses are the processes of a test, with the number of their coins: none, few, and
// more than travel at once.
var purses = map[string]int64{"purse/empty": 0, "purse/light": 3, "purse/heavy": 1000}

// After an undo the last node stops that can read some processes. Others keep them,
// one after the other, until there is such a node again.
func TestUnreadProcessesAreKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := unreadConfigs()
		c := newNodes(t, older, newer)
		c.strand()

		next := c.Start(older)
		c.keep(c.Node(0), next)

		c.regain(newer)
	})
}

// The same with processes that have a mirror.
func TestUnreadProcessesWithMirrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := unreadConfigs(node.Mirrors(1))
		c := newNodes(t, older, newer, older)
		c.strand()
		c.keep(c.Node(0), c.Node(1))
		c.Start(newer) // which can mirror what the next one has, and the older ones cannot
		c.regain(newer)
	})
}

// Everything stops while a node keeps processes that it cannot read.
func TestUnreadProcessesOutliveAStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := unreadConfigs()
		older.Name = "keeper"
		older.DataDir = t.TempDir()
		older.Checkpoint = true

		c := newNodes(t, older, newer)
		c.strand()
		c.restart(older)
		c.regain(newer)
	})
}

// Everything stops while a node serves processes whose shard is elsewhere.
func TestQuarantinedProcessesOutliveAStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := unreadConfigs()
		older.Name = "home"
		older.DataDir = t.TempDir()
		older.Checkpoint = true
		newer.Name = "apart"
		newer.DataDir = t.TempDir()
		newer.Checkpoint = true

		c := newNodes(t, older, newer)
		c.divide()
		c.restart(older, newer)

		for process, coins := range purses {
			c.served(c.Node(1), process, coins)
		}
	})
}

// A node is back that can read them, without a rollout: they return to it.
func TestUnreadProcessesAreTriedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := unreadConfigs()
		c := newNodes(t, older, newer)
		c.strand()

		after := c.Start(newer)

		for process, coins := range purses {
			c.served(after, process, coins)
		}

		c.Await("they stay there, without their shard", func() bool {
			list, err := after.Admin().Quarantined(c.ctx)
			if err != nil || len(list) != len(purses) {
				return false
			}

			return !slices.ContainsFunc(list, func(p admin.Process) bool {
				return p.State != admin.ProcessQuarantined || p.Node != after.Name().String()
			})
		})

		for process, coins := range purses {
			c.served(after, process, coins)
		}
	})
}

func unreadConfigs(options ...node.KindOption) (older, newer node.Config) {
	older = node.Config{Kinds: []node.Kind{oldPurseKind(options...)}, Shards: 1}
	newer = node.Config{Release: "1.0.1", Kinds: []node.Kind{purseKind(options...)}}

	return older, newer
}

// strand makes purses that cannot come back from the second node, and stops that.
func (c *nodes) strand() {
	c.tb.Helper()
	c.divide()
	c.keep(c.Node(1), c.Node(0))
}

// divide makes purses that cannot come back from the second node with their shard.
func (c *nodes) divide() {
	c.tb.Helper()

	before, after := c.Node(0), c.Node(1)

	for process, coins := range purses {
		mustCall[struct{}](c.tb, before, process, stuff{Owner: "Ann", Coins: coins})
	}

	c.rollOut(before, "1.0.1")

	for process := range purses {
		mustCall[struct{}](c.tb, after, process, exchange{"EUR"})
		mustCall[struct{}](c.tb, after, process, earn{Cents: 5, After: 3000})
	}

	c.rollOut(before, "1.0.0")
	c.awaitPage(after, "/metrics", http.StatusOK, "\nsegue_shards 0\n", fmt.Sprintf("\nsegue_processes %d\n", len(purses)))
}

// keep stops a node and checks that every purse is parked on the others.
func (c *nodes) keep(stops, stays *testcluster.Node) {
	c.tb.Helper()

	c.MustStop(stops)

	for process := range purses {
		_, err := node.Ask[inside](c.ctx, stays.Node, process, "look", nil)
		if !errors.Is(err, segue.ErrPoisoned) || !strings.Contains(err.Error(), "parked until a release can") {
			c.tb.Errorf("%s answers %v, want %v, and why", process, err, segue.ErrPoisoned)
		}
	}

	if s, err := stays.Admin().Status(c.ctx); err != nil || s.Unread != len(purses) || s.Losses.Processes != 0 {
		c.tb.Errorf("the status is %+v, %v, want every purse unread and none lost", s, err)
	}
}

// served waits until a purse is there again, and its timer has fired.
func (c *nodes) served(n *testcluster.Node, process string, coins int64) {
	c.tb.Helper()

	var got inside

	c.Await(process+" is served again, and was paid", func() bool {
		var err error
		got, err = node.Ask[inside](c.ctx, n.Node, process, "look", nil)

		return err == nil && got.Cents > 0
	})

	if want := (inside{Cents: 5, Coins: coins, Currency: "EUR"}); got != want {
		c.tb.Errorf("%s = %+v, want %+v", process, got, want)
	}
}

// regain rolls out to a node that can read the purses, and back when they can go.
func (c *nodes) regain(newer node.Config) {
	c.tb.Helper()

	before, after := c.Node(0), c.Start(newer)
	c.rollOut(before, "1.0.1")

	for process, coins := range purses {
		c.served(after, process, coins)
		mustCall[struct{}](c.tb, after, process, exchange{"USD"})
	}

	operator := after.Admin()

	c.Await("all are at home", func() bool {
		list, err := operator.Quarantined(c.ctx)

		return err == nil && len(list) == 0
	})

	c.moveAll(before, "1.0.0")

	for process, coins := range purses {
		want := inside{Cents: 5, Coins: coins, Currency: "USD", Owner: "Ann"}
		if got, err := node.Ask[inside](c.ctx, before.Node, process, "look", nil); err != nil || got != want {
			c.tb.Errorf("%s = %+v, %v, want %+v", process, got, err, want)
		}
	}
}

// A release that lacks a kind parks its processes. The next release has an older version of the kind and cannot
// read them either, so they are not served until a reader joins.
func TestProcessesOfAKindThatTheirNodeLacks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, newest := unreadConfigs()
		newest.Release, newest.Shards = "2.0.0", 1
		c := newNodes(t, newest, node.Config{Release: "1.1.0", Kinds: []node.Kind{cartKind()}})

		for process := range purses {
			mustCall[struct{}](t, c.Node(0), process, exchange{"USD"})
			mustCall[struct{}](t, c.Node(0), process, pay{Cents: 5, Currency: "USD"})
		}

		c.rollOut(c.Node(0), "1.1.0")

		c.MustStop(c.Node(0))

		older := c.Start(node.Config{Release: "1.3.0", Kinds: []node.Kind{oldPurseKind()}})
		c.rollOut(older, "1.3.0")

		c.awaitHealth(admin.Degraded, "segue processes retry --all")

		for _, n := range c.Nodes() {
			c.awaitParked(n, len(purses))
		}

		c.Start(newest)

		operator := older.Admin()

		c.Await("the newest node made all fit for the release of their shard", func() bool {
			list, err := operator.Quarantined(c.ctx)

			return err == nil && len(list) == 0
		})

		for process := range purses {
			want := inside{Cents: 5, Currency: "USD"}
			if got, err := node.Ask[inside](c.ctx, older.Node, process, "look", nil); err != nil || got != want {
				t.Errorf("%s = %+v, %v, want %+v", process, got, err, want)
			}
		}
	})
}
