//go:build scenarios

package service_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// A fillingStore reports the space that a test sets, with a reserve of 100 MiB.
type fillingStore struct {
	store.Store

	mib atomic.Int64
}

func (s *fillingStore) Space() diskstore.Space {
	return diskstore.Space{Available: s.mib.Load() << 20, Reserve: 100 << 20}
}

func (s *fillingStore) MeasureSpace() diskstore.Space { return s.Space() }

func TestReserveLeavesRoomToDelete(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		disk := &fillingStore{Store: memstore.New(memstore.Config{}).Open()}
		disk.mib.Store(150)

		c, cfg := testcluster.Volatile(seguetest.New(t)), release("1.0.0", action("write", func(*node.Turn, *counter) error { return nil }))
		cfg.DataDir, cfg.Durability = t.TempDir(), node.DurabilitySync
		cfg.Store = disk
		n := c.Start(cfg)

		wantRefusal := func(key string) {
			t.Helper()

			if err := ask(t, n, key, "write"); !errors.Is(err, segue.ErrStorage) {
				t.Fatalf("a write to %s with %d MiB left: %v", key, disk.mib.Load(), err)
			}
		}

		eachKey(func(key string) { expect(t, n, key, "add", 1) })
		c.Advance(2 * time.Second)

		status, err := c.Admin().Status(t.Context())
		if err != nil || !strings.Contains(strings.Join(status.Reasons, "\n"), "150 MiB of disk space left") {
			t.Fatalf("the status has the reasons %q, %v", status.Reasons, err)
		}

		disk.mib.Store(99)
		wantRefusal("new")
		must(t, ask(t, n, "k0", "end"))

		disk.mib.Store(49)
		wantRefusal("k1")
		expect(t, n, "k1", "get", 1)

		_, err = c.Admin().DeleteProcesses(t.Context(), admin.DeleteRequest{Process: "c/k2"})
		must(t, err)

		disk.mib.Store(200)
		expect(t, n, "k1", "add", 2)
		expect(t, n, "k2", "add", 1)
	})
}

func startFilling(t *testing.T, c *seguetest.Cluster, cfg node.Config) (*seguetest.Node, *fillingStore) {
	t.Helper()

	disk := &fillingStore{Store: memstore.New(memstore.Config{}).Open()}
	disk.mib.Store(500)

	cfg.DataDir, cfg.Durability = t.TempDir(), node.DurabilitySync
	cfg.Store, cfg.Shards = disk, 1

	return c.Start(cfg), disk
}

func TestTimersWaitForDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n, disk := startFilling(t, c, release("1.0.0", action("later", func(t *node.Turn, _ *counter) error {
			return errors.Join(t.After("first", time.Second, tick{}), t.After("second", 15*time.Second, tick{}))
		})))
		expect(t, n, "a", "later", 0)

		for _, step := range []struct{ mib, fired int64 }{{30, 1}, {20, 1}, {20, 1}, {500, 2}, {500, 2}} {
			disk.mib.Store(step.mib)
			c.Advance(10 * time.Second)
			expect(t, n, "a", "get", step.fired)
		}
	})
}

func TestFullMirrorIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := testcluster.Volatile(seguetest.New(t)), release("1.0.0", node.Mirrors(1))
		owner, _ := startFilling(t, c, cfg)
		_, disk := startFilling(t, c, cfg)

		for i, mib := range []int64{500, 30, 20, 20, 500} {
			disk.mib.Store(mib)
			expect(t, owner, "a", "add", int64(i+1))
			c.Advance(20 * time.Second)

			d, err := owner.Admin().GetProcess(t.Context(), segue.Address{Kind: "c", Key: "a"})
			if err != nil || (d.Mirror != "") != (mib > 25) {
				t.Fatalf("with %d MiB left, the mirror is %q, %v", mib, d.Mirror, err)
			}
		}
	})
}
