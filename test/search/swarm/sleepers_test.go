//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
)

// Sleepers are processes that no client uses during a step, so that they move in blocks.

const (
	sleepersPerKind = 6                // a block has at least four, and a session sends its first process singly
	sleeperDelay    = 15 * time.Second // of their timers, which fire before, during and after a move
	sleeperTTL      = 24 * time.Hour   // no seed runs that long
)

// sleeperKeys returns keys of a kind in the shard of the first account.
func (w *world) sleeperKeys(kind string) (keys []string) {
	for i := 0; len(keys) < sleepersPerKind; i++ {
		if key := fmt.Sprint("s", i); w.oracle.shard(kind+"/"+key) == w.oracle.shard(w.clients.accounts[0]) {
			keys = append(keys, key)
		}
	}

	return keys
}

func (w *world) addSleepers() {
	if !w.Sleepers {
		return
	}

	c := &w.clients

	for _, key := range w.sleeperKeys("plain") {
		c.sleepers = append(c.sleepers, "plain/"+key)
	}

	for _, key := range w.sleeperKeys("sectioned") {
		if w.Sections {
			c.sleepers = append(c.sleepers, "sectioned/"+key)
		}
	}

	for i, key := range w.sleeperKeys("register") {
		if w.Map {
			c.registers = append(c.registers, w.expiringRegister(key, i+1))
		}
	}
}

func (w *world) expiringRegister(key string, value int) *register {
	err := w.aside(2*callTimeout, func(ctx context.Context) error {
		return w.through(ctx, func(ctx context.Context, n *node.Node) error {
			return registerMap.Open(n).Put(ctx, key, mapValue{value}, seguemap.TTL(sleeperTTL))
		})
	})
	if err != nil {
		return &register{key: key, pending: []int{value}}
	}

	return &register{key: key, value: value, writes: []time.Time{time.Now()}}
}

// stirSleepers writes to each sleeping account, and gives some a timer. The oracle judges failures.
func (w *world) stirSleepers() {
	if !w.Sleepers {
		return
	}

	r := rand.New(rand.NewPCG(w.plan.seed, uint64(time.Now().UnixNano())))

	w.aside(2*callTimeout, func(ctx context.Context) error {
		var group sync.WaitGroup
		defer group.Wait()

		for _, address := range w.clients.sleepers {
			m := post{ID: fmt.Sprint(address, "@", time.Now().UnixNano())}
			if w.Timers && chance(r, 50) {
				m.To, m.Delay = w.clients.accounts[0], 1+upTo(r, sleeperDelay)
			}

			group.Go(func() { w.post(ctx, address, m, true) })
		}

		return nil
	})
}

// idlePackings returns how often the running nodes have packed an idle state.
func (w *world) idlePackings() (count int) {
	for _, r := range *w.running.Load() {
		count += w.metric(r, "segue_idle_packings_total")
	}

	return count
}

// metric returns a counter or gauge of a node.
func (w *world) metric(r *run, name string) int {
	registry := prometheus.NewRegistry()
	registry.MustRegister(r.Collector())

	families, err := registry.Gather()
	if err != nil {
		w.t.Errorf("failed to gather the metrics of %s: %v", r.name, err)
	}

	for _, family := range families {
		if m := family.GetMetric()[0]; family.GetName() == name {
			return int(m.GetCounter().GetValue() + m.GetGauge().GetValue())
		}
	}

	return 0
}

// A blockCensus counts the blocks that were taken, by the features of the node that took them.
type blockCensus struct {
	seeds    int
	packings int // of idle states, by the nodes that ran at the end of a seed

	mu     sync.Mutex
	counts map[string]int
}

func blockFeatures(f features, s storage) map[string]bool {
	return map[string]bool{
		string(noStore): s == noStore, string(embedded): s == embedded, string(shared): s == shared,
		"mirrors": f.Mirrors, "hooks": f.Hooks, "timers": f.Timers, "sections": f.Sections, "map": f.Map,
	}
}

func (c *blockCensus) observer(f features, r release) func(segue.ShardID, handoff.FrameKind) {
	return func(_ segue.ShardID, kind handoff.FrameKind) {
		if kind != handoff.FrameTake {
			return
		}

		c.mu.Lock()
		defer c.mu.Unlock()

		if c.counts == nil {
			c.counts = map[string]int{}
		}

		for name, on := range blockFeatures(f, r.storage) {
			if on {
				c.counts[name]++
			}
		}
	}
}

func (c *blockCensus) requireAll(t *testing.T) {
	t.Helper()

	if c.packings == 0 {
		t.Error("no seed packed an idle state; choose other seeds")
	}

	for name := range blockFeatures(features{}, noStore) {
		if c.counts[name] == 0 {
			t.Errorf("no seed with the feature %q formed a block; choose other seeds", name)
		}
	}
}
