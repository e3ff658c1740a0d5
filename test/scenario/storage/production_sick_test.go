//go:build scenarios

package storage_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const longTrip = 1200 * time.Millisecond // longer than a mirror may take

// A ward is a site whose machines can fall sick.
type ward struct {
	*prodSite

	leader, second, third *testcluster.Node

	disks map[string]*memstore.Disk // by the name in a node's configuration
	full  atomic.Pointer[string]    // the name of the node that is low on memory
}

func onWard(t *testing.T, name, flags string, test func(*ward)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			w := &ward{disks: map[string]*memstore.Disk{}}
			w.prodSite = open(t, setup{flags: flags + " --fence-after 30s", machines: "abc", adjust: func(_ *prodSite, cfg *node.Config) {
				cfg.Memory = w.memoryOf(cfg.Name)

				if cfg.Durability != node.DurabilityOff {
					w.disks[cfg.Name] = memstore.New(memstore.Config{})
					cfg.Store = w.disks[cfg.Name].Open()
				}
			}})

			status, err := w.Node(0).Admin().Status(t.Context())
			must(t, err)

			nodes := slices.Clone(w.Nodes())
			i := slices.IndexFunc(nodes, func(n *testcluster.Node) bool { return n.Name().String() == status.Leader })
			w.leader = nodes[i]
			w.second, w.third = nodes[(i+1)%3], nodes[(i+2)%3]

			test(w)
		})
	})
}

func (w *ward) memoryOf(name string) func() (used, limit uint64) {
	return func() (used, limit uint64) {
		if full := w.full.Load(); full != nil && *full == name {
			return 80 << 20, 100 << 20
		}

		return 0, 0
	}
}

func (w *ward) addrOf(n *testcluster.Node) netip.Addr {
	return netip.MustParseAddr(w.Host(w.configs[n].Name).IP())
}

// delay sets the round trip between one node and some others.
func (w *ward) delay(trip time.Duration, n *testcluster.Node, others ...*testcluster.Node) {
	addr := w.addrOf
	slow := map[[2]netip.Addr]time.Duration{}

	for _, o := range others {
		slow[[2]netip.Addr{addr(n), addr(o)}], slow[[2]netip.Addr{addr(o), addr(n)}] = trip/2, trip/2
	}

	w.Network().Delay(func(from, to netip.Addr) time.Duration { return slow[[2]netip.Addr{from, to}] })
}

func (w *ward) destroy(n *testcluster.Node) {
	w.Partition(n)
	w.Kill(n)
}

// writeAll adds to all counters at once through a node, and returns the longest time that a write took.
func (w *ward) writeAll(via *testcluster.Node) time.Duration {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()

	var calls sync.WaitGroup

	began := time.Now()

	for key := range keys {
		calls.Go(func() {
			if _, err := node.Ask[counter](ctx, via.Node, "cart/"+strconv.Itoa(key), "add", struct{}{}); err != nil {
				w.t.Errorf("write to %d: %v", key, err)
			}
		})
	}

	calls.Wait()
	w.written++

	return time.Since(began)
}

// writeFor keeps writing for a span of simulated time, with a pause between rounds as a client would make.
func (w *ward) writeFor(span time.Duration, via *testcluster.Node) {
	for began := time.Now(); time.Since(began) < span; time.Sleep(200 * time.Millisecond) {
		w.writeAll(via)
	}
}

// expectAllWrites requires that no acknowledged write is missing, and that no loss is recorded.
func (w *ward) expectAllWrites(via *testcluster.Node) {
	w.t.Helper()

	if took := w.writeAll(via); took > 10*time.Second {
		w.t.Errorf("service returned after %v", took)
	}

	for key := range keys {
		if c, err := node.Ask[counter](w.t.Context(), via.Node, "cart/"+strconv.Itoa(key), "get", struct{}{}); err != nil || c.N != w.written {
			w.t.Errorf("counter %d = %d, %v; want %d", key, c.N, err, w.written)
		}
	}

	if losses, err := via.Admin().Losses(w.t.Context()); err != nil || len(losses) > 0 {
		w.t.Errorf("losses = %+v, %v; want none", losses, err)
	}
}

func (w *ward) owners(via *testcluster.Node) []admin.Owner {
	owners, err := via.Admin().Owners(w.t.Context(), admin.OwnerFilter{})
	must(w.t, err)

	return owners
}

// expectMirroredWithout requires that every shard has two copies, and that a node has none of them.
func (w *ward) expectMirroredWithout(sick, via *testcluster.Node) {
	w.t.Helper()

	for _, o := range w.owners(via) {
		if name := sick.Name().String(); o.Mirror == "" || o.Mirror == name || o.Owner == name {
			w.t.Errorf("shard %d has the owner %q and the mirror %q; want two other than %s", o.Shard, o.Owner, o.Mirror, name)
		}
	}
}

func (w *ward) events(types ...string) (texts []string) {
	w.t.Helper()

	must(w.t, w.leader.Admin().Events(w.t.Context(), admin.EventFilter{Types: types}, func(e admin.Event) error {
		texts = append(texts, e.Text)

		return nil
	}))

	return texts
}

func (w *ward) expectNoEvent(types ...string) {
	w.t.Helper()

	if texts := w.events(types...); len(texts) > 0 {
		w.t.Errorf("unexpected events: %q", texts)
	}
}

// writeNewKeys makes every store write. A failing one refuses.
func (w *ward) writeNewKeys() {
	for key := range keys {
		if _, err := w.call("cart", key+keys, "add"); err != nil && !errors.Is(err, segue.ErrStorage) {
			w.t.Error(err)
		}
	}
}

func TestMachineThatSlowsAndThenDiesLosesNothing(t *testing.T) {
	t.Parallel()

	for _, span := range []time.Duration{time.Second, 4 * time.Second, 20 * time.Second} {
		for _, leads := range []bool{false, true} {
			onWard(t, fmt.Sprintf("after=%v,leads=%t", span, leads), guideFlags, func(w *ward) {
				sick, other := w.second, w.leader
				if leads {
					sick, other = other, sick
				}

				w.delay(longTrip, sick, other, w.third)
				w.writeFor(span, w.third)
				w.destroy(sick)
				w.expectAllWrites(w.third)
			})
		}
	}
}

func TestSickNodeYieldsUntilItRecovers(t *testing.T) {
	t.Parallel()

	for name, sicken := range map[string]func(w *ward) (cure func()){
		"slow links": func(w *ward) func() {
			w.delay(longTrip, w.second, w.leader, w.third)

			return func() { w.delay(0, w.second) }
		},
		"failing store": func(w *ward) func() {
			disk := w.disks[w.configs[w.second].Name]
			disk.Inject(memstore.Faults{Write: store.ErrUnavailable})

			w.writeNewKeys()
			w.Advance(15 * time.Second)

			return func() { disk.Inject(memstore.Faults{}) }
		},
	} {
		onWard(t, name, guideFlags+" --balance-after 5s", func(w *ward) {
			cure := sicken(w)

			w.writeFor(30*time.Second, w.third)
			w.expectMirroredWithout(w.second, w.third)

			if took := w.writeAll(w.third); took > 100*time.Millisecond {
				w.t.Errorf("a write took %v beside the sick node", took)
			}

			status, err := w.third.Admin().Status(w.t.Context())
			if reasons := strings.Join(status.Reasons, "\n"); err != nil || !strings.Contains(reasons, w.second.Name().String()) {
				w.t.Errorf("reasons = %q, %v; want the sick node named", reasons, err)
			}

			cure()
			w.AwaitWithin(2*time.Minute, "the node owns shards again", func() bool {
				return slices.ContainsFunc(w.owners(w.third), func(o admin.Owner) bool { return o.Owner == w.second.Name().String() })
			})
			w.expectAllWrites(w.third)
		})
	}
}

// A leader that doubted the silence of the sick node would wait for longer than its lapse lasts.
func TestSickNodeYieldsWhileAnotherMissesRenewals(t *testing.T) {
	t.Parallel()

	onWard(t, "store", guideFlags, func(w *ward) {
		const period, stall = 4500 * time.Millisecond, 2200 * time.Millisecond

		disk := w.disks[w.configs[w.second].Name]
		disk.Inject(memstore.Faults{Write: store.ErrUnavailable})

		defer disk.Inject(memstore.Faults{})

		w.writeNewKeys()

		late, leader := w.addrOf(w.third), w.addrOf(w.leader)
		began := time.Now()

		w.Network().Delay(func(from, to netip.Addr) time.Duration {
			if from != late || to != leader {
				return 0
			}

			return max(stall-time.Since(began)%period, 0)
		})
		w.AwaitWithin(20*time.Second, "the mirrors take over", func() bool { return len(w.events("shard.taken_over")) > 0 })
		w.delay(0, w.second)
	})
}

func TestSlownessEverywhereChangesNothing(t *testing.T) {
	t.Parallel()

	onWard(t, "links", guideFlags, func(w *ward) {
		w.Network().Delay(func(netip.Addr, netip.Addr) time.Duration { return 450 * time.Millisecond })
		w.writeFor(40*time.Second, w.third)
		w.delay(0, w.second)
		w.expectAllWrites(w.third)
		w.expectNoEvent("shard.taken_over", "shard.unmirrored")
	})

	// The stores that no write reaches have no lag, although they are just as slow.
	hot := setup{flags: "--production --durability sync --fence-after 30s", machines: "abcde"}
	slow := &disk{}
	hot.adjust = func(_ *prodSite, cfg *node.Config) {
		cfg.Store = storeOnDisk{memstore.New(memstore.Config{}).Open(), slow}
	}

	t.Run("stores", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			w := &ward{prodSite: open(t, hot)}
			w.leader = w.Node(0)

			slow.sync.Store(int64(4 * time.Second))

			for range 12 {
				_, err := w.call("cart", 0, "add")
				must(t, err)
			}

			slow.sync.Store(0)
			w.expectNoEvent("shard.taken_over", "shard.unmirrored")
		})
	})
}

// Neither end of a single bad link is known to be at fault, so neither may go on alone.
func TestMirrorsOutliveABadLink(t *testing.T) {
	t.Parallel()

	for name, spoil := range map[string]func(w *ward){
		"slow": func(w *ward) { w.delay(2*longTrip, w.second, w.third) },
		"cut":  func(w *ward) { w.Network().Cut(w.Host(w.configs[w.second].Name), w.Host(w.configs[w.third].Name)) },
	} {
		onWard(t, name, guideFlags, func(w *ward) {
			spoil(w)
			w.writeFor(20*time.Second, w.leader)

			if took := w.writeAll(w.leader); took > 100*time.Millisecond {
				w.t.Errorf("a write took %v; want it relayed", took)
			}

			w.expectNoEvent("shard.taken_over", "shard.unmirrored")
			w.destroy(w.second)
			w.expectAllWrites(w.leader)
		})
	}
}

func TestDeadMirrorDelaysWritesOnce(t *testing.T) {
	t.Parallel()

	onWard(t, "silent", guideFlags, func(w *ward) {
		key := w.keyOf(w.third, w.second)
		w.destroy(w.second)

		for _, limit := range []time.Duration{1300 * time.Millisecond, 100 * time.Millisecond} {
			began := time.Now()

			_, err := node.Ask[counter](w.t.Context(), w.leader.Node, "cart/"+strconv.Itoa(key), "add", struct{}{})
			if took := time.Since(began); err != nil || took > limit {
				w.t.Errorf("a write took %v, %v; want at most %v", took, err, limit)
			}
		}
	})
}

func shardOfKey(key int) segue.ShardID {
	return segue.ShardOf(segue.Address{Kind: "cart", Key: strconv.Itoa(key)}, 8)
}

// Two machines fail: a mirror falls behind, and its owner is lost before the shard has another.
func TestMirrorThatFellBehindServesForALostOwner(t *testing.T) {
	t.Parallel()

	for _, c := range []fallBehind{
		{name: "store", flags: guideFlags},
		{name: "store, drained meanwhile", flags: guideFlags, drains: true},
		{name: "memory", flags: memoryFlags},
		{name: "memory, in the next pairing", flags: memoryFlags, pairs: true},
	} {
		onWard(t, c.name, c.flags, c.run)
	}
}

func TestCopyThatIsBehindYieldsToTheMemoryLimit(t *testing.T) {
	t.Parallel()

	onWard(t, "memory", memoryFlags, func(w *ward) {
		owner, mirror := w.third, w.second
		address := "cart/" + strconv.Itoa(w.keyOf(owner, mirror))

		w.Partition(mirror)

		_, err := node.Ask[counter](w.t.Context(), w.leader.Node, address, "add", struct{}{})
		must(w.t, err)
		w.full.Store(new(w.configs[mirror].Name))
		w.Heal()
		w.destroy(owner)
		w.Advance(40 * time.Second)

		if got, err := node.Ask[counter](w.t.Context(), w.leader.Node, address, "get", struct{}{}); !errors.Is(err, segue.ErrProcessLost) {
			w.t.Errorf("counter = %d, %v; want it lost with the copy", got.N, err)
		}
	})
}

type fallBehind struct {
	name, flags string

	drains bool // the former mirror is drained for a while after the owner's end
	pairs  bool // the owner ends when it has opened the pairing with a new mirror
}

func (c fallBehind) run(w *ward) {
	owner, mirror := w.third, w.second
	ctx, operator := w.t.Context(), w.leader.Admin()

	key := w.keyOf(owner, mirror)
	add := func() (counter, error) {
		return node.Ask[counter](ctx, w.leader.Node, "cart/"+strconv.Itoa(key), "add", struct{}{})
	}

	w.Partition(mirror)

	_, err := add()
	must(w.t, err)
	w.Heal()

	if c.pairs {
		// A stream that resumes after the partition would still deliver the write.
		w.Network().CutWhere(func(way memnet.Way) bool { return way.From == w.addrOf(owner) && way.To == w.addrOf(mirror) })
		w.delay(400*time.Millisecond, owner, w.leader)
		w.Await("a pairing is open", func() bool { return w.owners(w.leader)[shardOfKey(key)].Session != 0 })
	}

	w.destroy(owner)
	w.Advance(10 * time.Second)

	if c.drains {
		_, err = operator.Drain(ctx, mirror.Name().String())
		must(w.t, err)
		w.Advance(3 * time.Second)

		_, err = operator.Undrain(ctx, mirror.Name().String())
		must(w.t, err)
	}

	w.Advance(30 * time.Second)

	if c.flags == guideFlags {
		_, err = operator.ForceLeave(ctx, owner.Name().String())
		must(w.t, err)
	}

	if got, err := add(); err != nil || got.N != w.written+1 {
		w.t.Errorf("counter = %d, %v; want %d: only the write without the mirror is lost", got.N, err, w.written+1)
	}

	losses, err := operator.Losses(ctx)
	must(w.t, err)

	if !slices.ContainsFunc(losses, func(l admin.Loss) bool {
		return l.Shard == shardOfKey(key) && slices.Contains(l.Processes, "(possibly: writes after the mirror fell behind)")
	}) {
		w.t.Errorf("losses = %+v; want the later writes of shard %d", losses, shardOfKey(key))
	}
}

// keyOf returns a key whose shard has a given owner and mirror.
func (w *ward) keyOf(owner, mirror *testcluster.Node) int {
	owners := w.owners(w.leader)

	for key := range keys {
		if o := owners[shardOfKey(key)]; o.Owner == owner.Name().String() && o.Mirror == mirror.Name().String() {
			return key
		}
	}

	w.t.Fatalf("no shard of %s has the mirror %s", owner.Name(), mirror.Name())

	return 0
}

// A failed dial would abort the swap, and the abort would end the mirror.
func TestSwapOutlastsAShortCutOfTheOwner(t *testing.T) {
	t.Parallel()

	onWard(t, "drain", guideFlags, func(w *ward) {
		owner := w.addrOf(w.second)

		w.Network().CutWhere(func(way memnet.Way) bool { return way.From == owner && way.First == nil }) // only new connections
		time.AfterFunc(4*time.Second, func() { w.Network().CutWhere(nil) })

		_, err := w.leader.Admin().Drain(w.t.Context(), w.second.Name().String())
		must(w.t, err)
		w.Advance(15 * time.Second)
		w.expectMirroredWithout(w.second, w.leader)
		w.expectNoEvent("shard.returned")
	})
}
