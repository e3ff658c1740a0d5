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
