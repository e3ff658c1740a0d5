//go:build scenarios

package service_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// A migration is a cluster with nodes of the embedded store in 1.0.0 and of a database in 2.0.0.
type migration struct {
	*site

	stores map[string]*memstore.Disk // by machine
}

func newMigration(t *testing.T, nodes int, options ...node.KindOption) *migration {
	t.Helper()

	m := &migration{site: newSite(t, true), stores: map[string]*memstore.Disk{}}

	for i := range 2 * nodes {
		name, cfg := fmt.Sprint("machine", i), release("2.0.0", options...)
		m.stores[name] = m.database

		if i < nodes {
			cfg.Release, m.stores[name] = "1.0.0", memstore.New(memstore.Config{SyncTime: syncTime})
		}

		cfg = on(t, m.stores[name], name, cfg)
		m.configs[m.Start(cfg)] = cfg
	}

	return m
}

// powerCycle restarts all nodes after a power failure.
func (m *migration) powerCycle() {
	m.t.Helper()

	nodes := m.Nodes()
	m.Kill(nodes...)

	for _, disk := range m.stores {
		disk.Crash()
	}

	for _, n := range nodes {
		cfg := m.configs[n]
		cfg.Store = m.stores[cfg.Name].Open()
		m.configs[m.Launch(cfg)] = cfg
	}

	m.WaitReady(m.Nodes()...)
}

func (m *migration) addToAll(want int64) {
	m.t.Helper()
	eachKey(func(key string) { add(m.t, m.Nodes()[0], key, want) })
}

func (m *migration) last() *seguetest.Node { return m.Nodes()[len(m.Nodes())-1] }

func TestRolloutFromTheEmbeddedStoreToADatabase(t *testing.T) {
	for name, options := range map[string][]node.KindOption{"plain": nil, "mirrored": {node.Mirrors(1)}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMigration(t, 2, options...)
				m.addToAll(1)
				m.Advance(10 * time.Second)

				for i, change := range []func(){func() { m.Rollout("2.0.0") }, func() { m.Undo() }, func() { m.Rollout("2.0.0") }} {
					change()
					m.addToAll(int64(2*i + 2))
					m.powerCycle()
					m.addToAll(int64(2*i + 3))
					m.wantNoLosses()
				}

				m.Kill(m.Nodes()...)

				n := m.start(release("2.0.0")) // a new cluster, with nothing but the database
				eachKey(func(key string) { add(t, n, key, 8) })
				m.wantNoLosses()
			})
		})
	}
}

func TestPowerLossDuringAChangeOfStore(t *testing.T) {
	for _, bake := range []time.Duration{0, time.Hour} {
		for _, moved := range []int{1, 4, 8} {
			t.Run(fmt.Sprint("bake=", bake, ",moved=", moved), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := newMigration(t, 1)
					m.addToAll(1)

					if _, err := m.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: bake.Milliseconds()}); err != nil {
						t.Fatal(err)
					}

					for range 10_000 {
						owners, err := m.Admin().Owners(t.Context(), admin.OwnerFilter{Node: m.last().Name().String()})
						if err != nil || len(owners) >= moved {
							break
						}

						m.Advance(syncTime / 2)
					}

					m.powerCycle()
					m.addToAll(2)
					m.wantNoLosses()
				})
			})
		}
	}
}

func TestChangeOfStoreThatCannotWorkIsRefused(t *testing.T) {
	for reason, durability := range map[string]node.Durability{"does not store state": "", "uses the embedded store": node.DurabilitySync} {
		t.Run(reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, true)
				first := s.start(release("1.0.0"))
				add(t, first, "k", 1)

				cfg := release("2.0.0")
				cfg.Durability, cfg.DataDir = durability, t.TempDir()
				wantUnready(s, s.Launch(cfg), reason)
				wantPlanRefusal(s, "2.0.0", reason)
				add(t, first, "k", 2)
			})
		})
	}
}

const storeRequired = "a shared store is required"

func TestReleaseWithoutItsRequiredStoreIsRefused(t *testing.T) {
	for _, durability := range []node.Durability{"", node.DurabilityAsync} {
		synctest.Test(t, func(t *testing.T) {
			s, cfg := newSite(t, true), release("1.0.0")
			cfg.Durability, cfg.DataDir = durability, t.TempDir()
			first := s.Start(cfg)
			add(t, first, "k", 1)

			cfg.Release, cfg.DataDir = "1.0.1", t.TempDir()
			cfg.RequireSharedStore, cfg.AutoRollout = true, true
			wantUnready(s, s.Launch(cfg), storeRequired)
			wantPlanRefusal(s, "1.0.1", storeRequired)
			add(t, first, "k", 2)
		})
	}
}

func TestNodeThatStoresNothingNeedsNoSharedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, cfg := newSite(t, true), release("1.0.0")
		cfg.Durability, cfg.RequireSharedStore = node.DurabilityOff, true
		add(t, s.Start(cfg), "k", 1)

		cfg.Durability, cfg.Kinds = "", nil
		s.Start(cfg)
	})
}

// A node without its required store may come to own all shards. A corrected release then takes them by an automatic rollout.
func TestRequiredStoreIsAddedLater(t *testing.T) {
	for _, way := range []string{"new cluster", "restart", "last resort"} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, cfg := newSite(t, true), release("1.0.0")
				cfg.Durability, cfg.DataDir = node.DurabilityAsync, t.TempDir()
				cfg.AutoRollout, cfg.PassivateAfter = true, time.Second
				cfg.Name = "first"

				var (
					first  *seguetest.Node
					writes int64
				)

				if way != "new cluster" {
					first, writes = s.Start(cfg), 1
					eachKey(func(key string) { add(t, first, key, 1) })
					s.Advance(10 * time.Second)
				}

				if way == "restart" {
					s.Stop(first)
				} else {
					cfg.Name, cfg.DataDir = "second", t.TempDir()
				}

				cfg.Release, cfg.RequireSharedStore = "1.0.1", true
				unfixed := s.Launch(cfg)
				s.Advance(10 * time.Second)

				if way == "last resort" {
					s.Stop(first)
				}

				wantUnready(s, unfixed, storeRequired)

				cfg = release("2.0.0")
				cfg.RequireSharedStore, cfg.AutoRollout = true, true
				cfg.Rollout = node.RolloutPolicy{StageTime: time.Second, Bake: time.Second}
				fixed := s.start(cfg)
				s.Stop(unfixed)
				s.Kill(fixed)

				n := s.start(cfg) // a new cluster, with nothing but the database
				eachKey(func(key string) { add(t, n, key, writes+1) })
				s.wantNoLosses()
			})
		})
	}
}
