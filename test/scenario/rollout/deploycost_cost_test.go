//go:build scenarios

package rollout_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const (
	carts      = 600
	cartBytes  = 4 << 10 // large enough that envelopes do not count
	cartShards = 9
	maxSyncs   = 12 // for each shard, on all nodes together; how many writes share a sync depends on their timing

	postponed = 5 * time.Second // by then, nodes have begun to delete the shards that have moved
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
	price struct{ Cents int64 }
	fill  struct{}
)

func countSends(handoff.Session, []segue.ShardID) func(handoff.Role, handoff.Progress, error) {
	counted := 0

	return func(_ handoff.Role, done handoff.Progress, _ error) {
		sentBytes.Add(int64(done.Bytes - counted))
		counted = done.Bytes
	}
}

func startThree[P any](
	t *testing.T, c *seguetest.Cluster, release string, level node.Durability, state *schema.Kind[cart[P]],
) (nodes []*seguetest.Node) {
	t.Helper()

	kind := node.NewKind(state, node.Mirrors(1), node.On("fill", func(_ *node.Turn, s *cart[P], _ fill) (struct{}, error) {
		s.Text = strings.Repeat("x", cartBytes)

		return struct{}{}, nil
	}))

	for range 3 {
		cfg := node.Config{Release: release, Kinds: []node.Kind{kind}, Shards: cartShards, Trace: handoff.Trace{Session: countSends}}
		if level != node.DurabilityOff {
			cfg.Durability, cfg.Store = level, newCountingStore()
			cfg.DataDir = t.TempDir()
		}

		nodes = append(nodes, c.Start(cfg))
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

func prepare(t *testing.T, level node.Durability) (*seguetest.Cluster, []*seguetest.Node) {
	t.Helper()

	c := testcluster.Volatile(seguetest.New(t))
	old := startThree(t, c, "1.0.0", level, schema.MustDefine[cart[int64]]("cart", 1))

	for i := range carts {
		if _, err := node.Call[struct{}](t.Context(), old[0].Node, fmt.Sprint("cart/", i), fill{}); err != nil {
			t.Fatal(err)
		}
	}

	up := func(cents int64) (price, error) {
		conversions.Add(1)

		return price{cents}, nil
	}
	step := schema.Lens(1, "A price becomes an amount.", schema.Convert("Price", up, func(a price) (int64, error) { return a.Cents, nil }))

	startThree(t, c, "2.0.0", level, schema.MustDefine[cart[price]]("cart", 2, step, schema.Was[cart[int64]](1)))
	c.Advance(time.Minute) // until the checks of the new release and of the written states are over
	awaitMirrors(t, c, "1.0.0")
	c.Advance(postponed)

	return c, old
}

// A count is a total, and its permitted range for each cart or shard.
type count struct {
	name        string
	total       *atomic.Int64
	per         float64
	least, most float64
}

// Two new nodes need a copy of each cart, and only the first of them has to convert it. Each stores its copy once, and
// each of the two old nodes deletes its copy of a shard at once.
func TestMirroredDeploy(t *testing.T) {
	transfers := []count{
		{"encodes per cart", &encodes, carts, 2, 2},
		{"sends per cart", &sentBytes, carts * cartBytes, 2, 2},
		{"conversions per cart", &conversions, carts, 1, 1},
		{"decodes per cart", &decodes, carts, 2, 2},
	}
	stores := []count{
		{"writes per cart", &writtenBytes, carts * cartBytes, 2, 2},
		{"deletions per shard", &deletions, cartShards, 2, 2},
		{"syncs per shard", &syncs, cartShards, 0, maxSyncs},
	}

	for _, level := range []node.Durability{node.DurabilityOff, node.DurabilityAsync} {
		counts := transfers
		if level != node.DurabilityOff {
			counts = slices.Concat(transfers, stores)
		}

		for _, how := range []string{"rollout", "sigterm"} {
			t.Run(fmt.Sprint(level, "/", how), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { countDeploy(t, level, how, counts) })
			})
		}
	}
}

func countDeploy(t *testing.T, level node.Durability, how string, counts []count) {
	t.Helper()

	const tolerance = 0.1 // less than one shard's share

	c, old := prepare(t, level)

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
		got := float64(count.total.Load()) / count.per
		t.Logf("%.2f %s", got, count.name)

		if got < count.least-tolerance || got > count.most+tolerance {
			t.Errorf("want %v to %v %s", count.least, count.most, count.name)
		}
	}
}
