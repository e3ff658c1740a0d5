package node_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

// picky is a purse of a release that takes none of those before.
type picky struct {
	Cents    int64
	Currency string
	Coins    section.Map[string, string]
	Lining   string
}

func pickyKind() node.Kind {
	same := func(s string) (string, error) { return s, nil }
	never := func(string) (string, error) { return "", errors.New("no purse will do") }
	currency := []schema.Op{schema.Add("Currency", "USD")}

	return node.NewKind(
		schema.MustDefine[picky]("purse", 3,
			schema.Lens(1, "Purses have a currency, and no owner.", append(currency, schema.Drop("Owner", ""))...),
			schema.Lens(2, "Purses have a lining.", schema.Add("Lining", "silk"), schema.Convert("Currency", never, same))),
		node.On("pay", func(*node.Turn, *picky, pay) (struct{}, error) { return struct{}{}, nil },
			node.MessageSteps(schema.Lens(1, "Payments have a currency.", currency...))),
	)
}

// Parked processes are sent to a node that refuses them, and then to one that accepts them. Their timers became
// due meanwhile, and fire once.
func TestUnreadProcessesAreRefusedOnTheirWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := unreadConfigs()
		c := newNodes(t, older, newer)
		c.strand()

		operator := c.Node(0).Admin()
		retry := func() {
			t.Helper()

			for process := range purses {
				if p, err := operator.RetryProcess(c.ctx, process); err != nil || p.State != admin.ProcessReturning {
					t.Fatalf("RetryProcess(%s) = %+v, %v, want it on its way", process, p, err)
				}
			}
		}

		refuses := newer
		refuses.Release, refuses.Kinds = "1.0.2", []node.Kind{pickyKind()}
		c.Start(refuses)
		retry()

		c.Await("all are refused, and kept where they were", func() bool {
			list, err := operator.Quarantined(c.ctx)

			return err == nil && len(list) == len(purses) && !slices.ContainsFunc(list, func(p admin.Process) bool {
				return p.State != admin.ProcessUnread || p.Refused != refuses.Release
			})
		})

		after := c.Start(newer)
		retry()

		for process, coins := range purses {
			c.served(after, process, coins)
		}
	})
}
