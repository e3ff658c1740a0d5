//go:build e2e && linux

package slowdisk_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/slowsync"
	"github.com/segue-cluster/segue/node"
)

const (
	shards  = 256
	used    = 192 // the shards that get the measured writes; the others stay empty for first writes
	callers = 16
	phase   = 15 * time.Second // three leases
	token   = "benchmark-gateway-token"
)

type counter struct{ N int }

func TestMain(m *testing.M) { fleettest.Main(m, serve) }

func serve() error {
	if err := slowsync.Install(); err != nil {
		return err
	}

	add := node.On("add", func(_ *node.Turn, c *counter, _ struct{}) (counter, error) {
		c.N++

		return *c, nil
	})
	node.Main(node.Service{App: "counters", Release: "1.0.0", Kinds: []node.Kind{node.NewKind(schema.MustDefine[counter]("counter", 1), add)}})

	return nil
}

// A site is three production nodes on one disk, whose state is mirrored but not durable.
type site struct {
	b      *testing.B
	disk   slowsync.Disk
	nodes  []*fleet.Node
	client *http.Client
	keys   map[segue.ShardID]string // one for each shard
	empty  int                      // the next shard without a process
}

func newSite(b *testing.B) *site {
	b.Helper()

	f := fleettest.New(b)
	s := &site{
		b: b, disk: slowsync.New(b), nodes: []*fleet.Node{f.NewNode("a"), f.NewNode("b"), f.NewNode("c")},
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}, keys: map[segue.ShardID]string{},
	}

	for i, n := range s.nodes {
		env := []string{s.disk.Env(), "SEGUE_GATEWAY_TOKEN=" + token}
		fleettest.Must(b, n.Start(fleettest.Self(env, "--production", "--durability=off", "--expect=3", "--join="+s.nodes[(i+1)%3].Addrs.Gossip)))
	}

	for i := 0; len(s.keys) < shards; i++ {
		s.keys[segue.ShardOf(segue.Address{Kind: "counter", Key: fmt.Sprint(i)}, shards)] = fmt.Sprint(i)
	}

	fleettest.Eventually(b, "every shard has a mirror", func() error {
		owners, err := s.nodes[0].Admin.Owners(b.Context(), admin.OwnerFilter{})

		owners = slices.DeleteFunc(owners, func(o admin.Owner) bool { return o.Mirror == "" })
		if err == nil && len(owners) < shards {
			err = fmt.Errorf("%d have one", len(owners))
		}

		return err
	})

	for ; s.empty < used; s.empty++ {
		fleettest.Must(b, s.write(b.Context(), s.empty))
	}

	return s
}

func (s *site) write(ctx context.Context, shard int) error {
	url := fmt.Sprintf("http://%s/v1/call/counter/%s/add", s.nodes[shard%len(s.nodes)].Addrs.Gateway, s.keys[segue.ShardID(shard)])
	_, err := fleet.Post(ctx, s.client, url, "{}", "Authorization", "Bearer "+token)

	return err
}

// measure returns the writes per second with a delay of each sync. Meanwhile it makes the first writes to two shards, which
// keep entries of the Raft log in flight, and returns their mean duration in seconds.
func (s *site) measure(delay time.Duration) (rate, first float64) {
	const firstWrites = 2

	if s.empty+firstWrites > shards {
		s.b.Fatal("no empty shard is left; use a lower -benchtime")
	}

	s.disk.SetDelay(delay)

	var (
		group  sync.WaitGroup
		writes atomic.Int64
	)

	ctx, began := fleettest.Context(s.b, phase), time.Now()

	for caller := range callers {
		group.Go(func() {
			for i := caller; ctx.Err() == nil; i += callers {
				if s.write(ctx, i%used) == nil {
					writes.Add(1)
				}
			}
		})
	}

	for range firstWrites {
		fleettest.Must(s.b, s.write(s.b.Context(), s.empty))
		s.empty++
	}

	first = time.Since(began).Seconds() / firstWrites

	group.Wait()

	return float64(writes.Load()) / phase.Seconds(), first
}

// BenchmarkWritesOnSlowDisks compares writes to mirrored state in memory while every sync takes 1.5 s with those on fast
// disks. It reports the medians of its iterations.
func BenchmarkWritesOnSlowDisks(b *testing.B) {
	s, figures := newSite(b), map[string][]float64{}

	for b.Loop() {
		fast, _ := s.measure(0)
		slow, first := s.measure(1500 * time.Millisecond)

		for unit, value := range map[string]float64{"of-fast": slow / fast, "writes/s": slow, "s/first-write": first} {
			figures[unit] = append(figures[unit], value)
		}
	}

	for unit, values := range figures {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}
