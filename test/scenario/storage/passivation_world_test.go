//go:build scenarios || e2e || postgres

package storage_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	jars      = 24
	jarShards = 4
	idle      = time.Second
)

type world struct {
	*testing.T
	*seguetest.Cluster

	shared bool
	disks  map[string]*memstore.Disk // by node name; "" is the shared one
	dirs   map[string]string
	tune   func(*node.Config)
}

func in(t *testing.T, shared bool, test func(w *world)) {
	t.Helper()
	t.Run(fmt.Sprint("shared=", shared), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{T: t, shared: shared, disks: map[string]*memstore.Disk{}, dirs: map[string]string{}, tune: func(*node.Config) {}}
			root := t.TempDir() // removed after the nodes have stopped

			for _, name := range []string{"a", "b", "c"} {
				w.dirs[name] = root + "/" + name
			}

			w.Cluster = testcluster.Volatile(seguetest.New(t))
			test(w)
		})
	})
}

func inBoth(t *testing.T, test func(w *world)) {
	t.Helper()
	in(t, false, test)
	in(t, true, test)
}

func (w *world) disk(name string) *memstore.Disk {
	if w.shared {
		name = ""
	}

	if w.disks[name] == nil {
		w.disks[name] = memstore.New(memstore.Config{Shared: w.shared, SyncTime: time.Millisecond})
	}

	return w.disks[name]
}

func (w *world) config(name, release string, options ...node.KindOption) node.Config {
	cfg := node.Config{
		Name: name, Release: release, Kinds: kinds(release, options...), Shards: jarShards, DataDir: w.dirs[name],
		Durability: node.DurabilitySync, Store: w.disk(name).Open(), PassivateAfter: idle,
	}
	w.tune(&cfg)

	return cfg
}

func (w *world) start(name, release string) *seguetest.Node { return w.Start(w.config(name, release)) }

func (w *world) check(err error) {
	w.Helper()

	if err != nil {
		w.Fatal(err)
	}
}

// depositAll adds 1 to every jar under a request ID, and requires the resulting sum.
func (w *world) depositAll(n *seguetest.Node, id string, want int64) {
	w.Helper()

	for i := range jars {
		if got, err := node.CallOnce[contents](w.Context(), n.Node, id, jar(i), jarDeposit{N: 1}); err != nil || got.Sum != want {
			w.Fatalf("deposit %q into %s = %d, %v, want %d", id, jar(i), got.Sum, err, want)
		}
	}
}

func (w *world) get(n *seguetest.Node, i int) (contents, error) {
	return node.Ask[contents](w.Context(), n.Node, jar(i), "get", struct{}{})
}

func (w *world) metric(n *seguetest.Node, name string) int {
	w.Helper()

	client := n.HTTPClient()
	defer client.CloseIdleConnections()

	value, err := scrape(w.Context(), client, n.Addrs().Ops, name)
	w.check(err)

	return value
}

func (w *world) awaitPassive(n *seguetest.Node, want int) {
	w.Helper()
	w.Eventually(func() error {
		if got := w.metric(n, "segue_passive_processes"); got != want {
			return fmt.Errorf("%d passive processes on %s, want %d", got, n.Name(), want)
		}

		return nil
	})
}

func (w *world) bake(release string) {
	w.Helper()

	ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: release, Stages: []int{100}, BakeMS: time.Hour.Milliseconds()})
	w.check(err)

	ro = w.WaitRollout(ro.Revision)
	if ro.Ledger.Moved != jars {
		w.Fatalf("rollout = %+v, want %d moved processes", ro, jars)
	}
}
