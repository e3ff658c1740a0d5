//go:build scenarios

package deploycost_test

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const (
	carts     = 600
	cartBytes = 4 << 10 // large enough that envelopes do not count
	shards    = 9
)

var encodes, sentBytes, conversions, decodes atomic.Int64

// A probe counts how often its cart is encoded and decoded.
type probe struct{}

func (*probe) MarshalBinary() ([]byte, error) {
	encodes.Add(1)

	return []byte{1}, nil
}

func (*probe) UnmarshalBinary([]byte) error {
	decodes.Add(1)

	return nil
}

type cart[P any] struct {
	Probe probe
	Price P
	Text  string
}

type (
	amount struct{ Cents int64 }
	fill   struct{}
)

func countSends(handoff.Session, []segue.ShardID) func(handoff.Role, handoff.Progress, error) {
	counted := 0

	return func(_ handoff.Role, done handoff.Progress, _ error) {
		sentBytes.Add(int64(done.Bytes - counted))
		counted = done.Bytes
	}
}

func startThree[P any](c *seguetest.Cluster, release string, state *schema.Kind[cart[P]]) (nodes []*seguetest.Node) {
	kind := node.NewKind(state, node.Mirrors(1), node.On("fill", func(_ *node.Turn, s *cart[P], _ fill) (struct{}, error) {
		s.Text = strings.Repeat("x", cartBytes)

		return struct{}{}, nil
	}))

	for range 3 {
		nodes = append(nodes, c.Start(node.Config{
			Release: release, Kinds: []node.Kind{kind}, Shards: shards, Trace: handoff.Trace{Session: countSends},
		}))
	}

	return nodes
}

// awaitMirrors waits until a release has both copies of every shard.
func awaitMirrors(t *testing.T, c *seguetest.Cluster, release string) {
	t.Helper()
	c.Eventually(func() error {
		owners, err := c.Admin().Owners(t.Context(), admin.OwnerFilter{})
		for _, o := range owners {
			if o.State != admin.ShardOwned || !strings.Contains(o.Owner, release) || !strings.Contains(o.Mirror, release) {
				return fmt.Errorf("shard %d is %s on %q, with the mirror %q", o.Shard, o.State, o.Owner, o.Mirror)
			}
		}

		return err
	})
}

func prepare(t *testing.T) (*seguetest.Cluster, []*seguetest.Node) {
	t.Helper()

	c := seguetest.New(t)
	old := startThree(c, "1.0.0", schema.MustDefine[cart[int64]]("cart", 1))

	for i := range carts {
		if _, err := node.Call[struct{}](t.Context(), old[0].Node, fmt.Sprint("cart/", i), fill{}); err != nil {
			t.Fatal(err)
		}
	}

	up := func(cents int64) (amount, error) {
		conversions.Add(1)

		return amount{cents}, nil
	}
	step := schema.Lens(1, "A price becomes an amount.", schema.Convert("Price", up, func(a amount) (int64, error) { return a.Cents, nil }))

	startThree(c, "2.0.0", schema.MustDefine[cart[amount]]("cart", 2, step, schema.Was[cart[int64]](1)))
	c.Advance(time.Minute) // until the checks of the new release and of the written states are over
	awaitMirrors(t, c, "1.0.0")

	return c, old
}

// Two new nodes need a copy of each cart, and only the first of them has to convert it.
func TestMirroredDeploy(t *testing.T) {
	counts := []struct {
		name       string
		total      *atomic.Int64
		unit, want float64
	}{{"encodes", &encodes, 1, 2}, {"sends", &sentBytes, cartBytes, 2}, {"conversions", &conversions, 1, 1}, {"decodes", &decodes, 1, 2}}

	for _, how := range []string{"rollout", "sigterm"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, old := prepare(t)

				for _, count := range counts {
					count.total.Store(0)
				}

				if how == "rollout" {
					c.Rollout("2.0.0")
				}

				if err := c.Stop(old...); err != nil {
					t.Fatal(err)
				}

				awaitMirrors(t, c, "2.0.0")

				for _, count := range counts {
					got := float64(count.total.Load()) / count.unit / carts
					t.Logf("%.2f %s per cart", got, count.name)

					if math.Abs(got-count.want) > 0.1 { // the tolerance is less than one shard's share
						t.Errorf("want %v %s", count.want, count.name)
					}
				}
			})
		})
	}
}
