package backup_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// populate creates one process of each sort that checkPopulation expects.
func populate(t *testing.T, n *seguetest.Node) {
	t.Helper()

	call(t, n, "account/sections", fill{Items: 3})
	call(t, n, "account/timer", later{Seconds: 600})
	call(t, n, "account/poisoned", deposit{1})

	if err := testcluster.Poison(t.Context(), n.Admin(), "account/poisoned", "crash"); err != nil {
		t.Fatal(err)
	}

	_, err1 := node.CallOnce[view](t.Context(), n.Node, "payment", "account/paid", deposit{5})
	_, err2 := node.CallOnce[view](t.Context(), n.Node, "payment", "account/ended", deposit{5})

	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}

	call(t, n, "account/ended", end{})
}

// checkPopulation expects the reply of the ended process only from the golden backup. Current ones omit it.
func checkPopulation(t *testing.T, c *seguetest.Cluster, n *seguetest.Node, golden bool) {
	t.Helper()

	if got, want := call(t, n, "account/sections", get{}), (view{Items: 3, Contents: 3000, Opened: opened}); got != want {
		t.Errorf("sections = %+v, want %+v", got, want)
	}

	for _, address := range []string{"account/paid", "account/ended"} {
		v, err := node.CallOnce[view](t.Context(), n.Node, "payment", address, deposit{5})
		if address == "account/ended" && !golden {
			wantError(t, err, segue.ErrTooLarge, "the request already ran")
		} else if err != nil || v.Cents != 5 {
			t.Errorf("retry at %s = %d, %v; want the cached 5", address, v.Cents, err)
		}
	}

	wantCents(t, n, "account/paid", 5)

	_, err := node.Call[view](t.Context(), n.Node, "account/ended", get{})
	wantError(t, err, segue.ErrNotFound, "")

	_, err = node.Call[view](t.Context(), n.Node, "account/poisoned", get{})
	wantError(t, err, segue.ErrPoisoned, "")

	c.Advance(8 * time.Minute)
	wantCents(t, n, "account/timer", 0)
	c.Advance(2 * time.Minute)
	wantCents(t, n, "account/timer", 1)
}

// The fixture was written by populate and release 1.0.0. Every later version must restore it.
func TestGoldenBackup(t *testing.T) {
	const path = "testdata/format1.segue"

	synctest.Test(t, func(t *testing.T) {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && os.Getenv("UPDATE_GOLDEN") == "1" {
			old := testcluster.Volatile(seguetest.New(t)).Start(v1())
			populate(t, old)

			if _, err := old.Admin().BackupToFile(t.Context(), path, nil); err != nil {
				t.Fatal(err)
			}
		}

		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(v2())
		mustRestore(t, n, file)
		checkPopulation(t, c, n, true)
	})
}

func TestRestoreIntoNewerReleaseWithOtherShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := testcluster.Volatile(seguetest.New(t))
		old, other := from.Start(v1()), from.Start(v1())
		populate(t, old)

		large := call(t, old, "account/large", fill{Note: "n", Bytes: 9 << 20, Items: 500})

		file, b := backUp(t, other)
		if b.Processes != 5 || b.Poisoned != 1 || b.Expected != 5 || b.Bytes != uint64(len(file)) || b.Releases[0] != "1.0.0" {
			t.Errorf("backup = %+v", b)
		}

		from.Stop(old, other)

		c, cfg := testcluster.Volatile(seguetest.New(t)), v2(node.Mirrors(1))
		cfg.Shards = 3
		n := c.Start(cfg)
		c.Start(cfg)
		c.Advance(5 * time.Second)

		if r := mustRestore(t, n, file); r.Resumed || r.Phase != admin.RestoreDone || r.Backup.ID != b.ID {
			t.Errorf("restore = %+v", r)
		}

		if got := call(t, n, "account/large", get{}); got != large {
			t.Errorf("large = %+v, want %+v", got, large)
		}

		checkPopulation(t, c, n, false)
	})
}

// slowWriter stretches a backup over simulated time.
type slowWriter struct{ file bytes.Buffer }

func (w *slowWriter) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Microsecond)

	return w.file.Write(b)
}

func TestTransfersBalanceWhileShardsMove(t *testing.T) {
	const size = 24

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(v1())
		c.Start(v1())

		for i := range size {
			call(t, n, account(i), fill{Note: "n", Bytes: 20 << 10, Items: 100})
		}

		ctx, stop := context.WithCancel(t.Context())

		var traffic sync.WaitGroup

		traffic.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				m := transfer{To: account(rand.N(size + 8)), Cents: 1 + rand.Int64N(1e9)} // some receivers are new
				if _, err := node.Call[view](t.Context(), n.Node, account(rand.N(size)), m); err != nil {
					t.Errorf("transfer: %v", err)
				}
			}
		})

		var (
			out     slowWriter
			running sync.WaitGroup
		)

		c.Start(v2())
		running.Go(func() {
			if _, err := n.Admin().Backup(t.Context(), &out, nil); err != nil {
				t.Errorf("backup: %v", err)
			}
		})
		c.Advance(200 * time.Millisecond)
		c.Rollout("2.0.0")
		running.Wait()
		stop()
		traffic.Wait()
		c.Stop(c.Nodes()...)

		c = testcluster.Volatile(seguetest.New(t))
		n = c.Start(v2())
		mustRestore(t, n, out.file.Bytes())
		c.Advance(10 * time.Second)

		var sum, moved int64

		for key, err := range n.Keys(t.Context(), "account", "") {
			if err != nil {
				t.Fatal(err)
			}

			cents := call(t, n, "account/"+key, get{}).Cents
			sum, moved = sum+cents, moved+max(cents, 0)
		}

		if sum != 0 || moved == 0 || keys(t, n) < size {
			t.Errorf("%d restored accounts have %d cents in all after %d were moved, want 0", keys(t, n), sum, moved)
		}
	})
}

func TestWaitingMessageIsDeliveredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unavailable := node.Loader(func(_ context.Context, key string) (accountV1, error) {
			if key == "to" {
				return accountV1{}, errors.New("unavailable")
			}

			return accountV1{}, segue.ErrNotFound
		})

		old := testcluster.Volatile(seguetest.New(t)).Start(v1(unavailable))
		call(t, old, "account/from", transfer{To: "account/to", Cents: 7})
		call(t, old, "account/from", end{})
		synctest.Wait()

		file, _ := backUp(t, old)

		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(v2())
		mustRestore(t, n, file)
		c.Advance(10 * time.Second)
		wantCents(t, n, "account/to", 7)
	})
}

func TestQuarantinedAndParkedProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(v1())
		odd := call(t, old, "account/odd", fill{Note: "odd", Items: 2})

		for i := range 20 {
			call(t, old, account(i), deposit{1})
		}

		next := c.Start(v2())

		ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0"})
		if err != nil {
			t.Fatal(err)
		}

		ro = c.WaitRollout(ro.Revision)
		if ro.Ledger.Quarantined != 1 {
			t.Fatalf("rollout = %+v", ro)
		}

		quarantined, b := backUp(t, next)
		if b.Processes != 21 || b.Parked != 0 || len(b.Releases) != 2 {
			t.Errorf("backup with a quarantined process = %+v", b)
		}

		n := testcluster.Volatile(seguetest.New(t)).Start(v2())

		_, err = restore(t, n, quarantined, admin.RestoreOptions{})
		wantError(t, err, segue.ErrRefused, "cannot read 1 of the 21 processes, such as account/odd")
		if keys(t, n) != 0 {
			t.Error("a refused restore has created processes")
		}

		if r, err := restore(t, n, quarantined, admin.RestoreOptions{ParkUnreadable: true}); err != nil || r.Unreadable != 1 {
			t.Fatalf("restore = %+v, %v", r, err)
		}

		wantCents(t, n, account(3), 1)

		parked, b := backUp(t, n)
		if b.Processes != 21 || b.Parked != 1 {
			t.Errorf("backup with a parked process = %+v", b)
		}

		n = testcluster.Volatile(seguetest.New(t)).Start(v1())

		_, err = restore(t, n, parked, admin.RestoreOptions{})
		wantError(t, err, segue.ErrRefused, "cannot read 20 of the 21")

		if _, err := restore(t, n, parked, admin.RestoreOptions{ParkUnreadable: true}); err != nil {
			t.Fatal(err)
		}

		if got := call(t, n, "account/odd", get{}); got != odd {
			t.Errorf("formerly parked process = %+v, want %+v", got, odd)
		}

		if err := c.Stop(old); err != nil { // hands the process to a node that cannot read it
			t.Fatal(err)
		}

		_, b = backUp(t, next)
		if b.Processes != 21 || b.Parked != 1 {
			t.Errorf("backup after the last reader has stopped = %+v", b)
		}
	})
}

func TestIncompleteBackupFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		cfg := v1()
		cfg.Expect, cfg.Join = 3, []string{c.Addr("node1")}
		n, victim := c.Launch(cfg), c.Launch(cfg)
		c.WaitReady(n, victim, c.Launch(cfg))

		for i := range 40 {
			call(t, n, account(i), deposit{1})
		}

		dir := t.TempDir()
		path := filepath.Join(dir, "backup")

		good, err := n.Admin().BackupToFile(t.Context(), path, nil)
		if info, _ := os.Stat(path); err != nil || info.Mode() != 0o600 {
			t.Fatalf("backup: %v, file %v", err, info)
		}

		c.Advance(time.Second)
		c.Kill(victim)

		for range 2 { // while the node is awaited, and after it was fenced
			_, err = n.Admin().BackupToFile(t.Context(), path, nil)
			wantError(t, err, segue.ErrRefused, "segue losses accept")
		}

		file, _ := os.ReadFile(path)
		entries, _ := os.ReadDir(dir)

		if b, err := admin.VerifyBackup(bytes.NewReader(file), nil); err != nil || b.ID != good.ID || len(entries) != 1 {
			t.Errorf("after a failure the directory has %v, and the backup is %+v, %v", entries, b, err)
		}
	})
}
