package backup_test

import (
	"bytes"
	"context"
	"errors"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// timedAccounts returns a backup of accounts that each earn one cent after five seconds.
func timedAccounts(t *testing.T, count int) []byte {
	t.Helper()

	c := testcluster.Volatile(seguetest.New(t))
	n := c.Start(v1())

	for i := range count {
		call(t, n, account(i), later{Seconds: 5})
	}

	file, _ := backUp(t, n)
	c.Stop(n)

	return file
}

func TestRefusalsChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := timedAccounts(t, 10)
		n := testcluster.Volatile(seguetest.New(t)).Start(v1())

		flipped := slices.Clone(file)
		flipped[len(file)-100] ^= 1

		for _, damaged := range [][]byte{flipped, file[:len(file)-1], nil} {
			_, err := restore(t, n, damaged, admin.RestoreOptions{})
			wantError(t, err, admin.ErrBackupDamaged, "")
		}

		if r, err := restore(t, n, file, admin.RestoreOptions{DryRun: true}); err != nil || r.Backup.Processes != 10 || keys(t, n) != 0 {
			t.Fatalf("dry run = %+v, %v; the cluster has %d processes", r, err, keys(t, n))
		}

		call(t, n, "account/present", deposit{1})

		_, err := restore(t, n, file, admin.RestoreOptions{})
		wantError(t, err, segue.ErrRefused, "not empty: it holds account/present")
		if keys(t, n) != 1 {
			t.Errorf("the cluster has %d processes, want 1", keys(t, n))
		}
	})
}

func TestResumeInterruptedUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, other := timedAccounts(t, 100), timedAccounts(t, 1)

		c := testcluster.Volatile(seguetest.New(t))
		first := c.Start(v1())

		interruptRestore(t, first, file)

		n := c.Start(v1())
		if err := c.Stop(first); err != nil { // staged processes move
			t.Fatal(err)
		}

		for key := range n.Keys(t.Context(), "account", "") {
			_, err := node.Call[view](t.Context(), n.Node, "account/"+key, deposit{1000})
			wantError(t, err, segue.ErrDeadline, "waits for a restore")

			break
		}

		_, err := restore(t, n, other, admin.RestoreOptions{})
		wantError(t, err, segue.ErrRefused, "not empty")

		_, err = n.Admin().Backup(t.Context(), &bytes.Buffer{}, nil)
		wantError(t, err, segue.ErrRefused, "unfinished restore")

		if r := mustRestore(t, n, file); !r.Resumed {
			t.Errorf("restore = %+v, want a resumed one", r)
		}

		wantCents(t, n, account(0), 0)
		c.Advance(6 * time.Second)

		for i := range 100 {
			wantCents(t, n, account(i), 1)
		}
	})
}

func TestResumeKeepsStartedProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := timedAccounts(t, 200)

		var started atomic.Int32

		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()

		c := testcluster.Volatile(seguetest.New(t))
		cfg := v1(node.OnActivate(func(context.Context, string, *accountV1) (func(node.Reason), error) {
			if started.Add(1) == 5 {
				interrupt()
			}

			return func(node.Reason) {}, nil
		}))
		cfg.Durability, cfg.Store = node.DurabilitySync, slowDatabase().Open() // each step takes simulated time
		n := c.Start(cfg)

		_, err := n.Admin().Restore(ctx, bytes.NewReader(file), int64(len(file)), admin.RestoreOptions{}, nil)
		c.Advance(10 * time.Second)
		if !errors.Is(err, context.Canceled) || started.Load() == 200 {
			t.Fatalf("interrupted restore: %v, with %d processes started", err, started.Load())
		}

		ended := 0

		for i := range 200 {
			short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			if _, err := node.Call[view](short, n.Node, account(i), end{}); err == nil {
				ended++
			}

			cancel()
		}

		if r := mustRestore(t, n, file); !r.Resumed || ended == 0 || keys(t, n) != 200-ended {
			t.Errorf("restore = %+v; %d processes exist after %d have ended", r, keys(t, n), ended)
		}
	})
}

func TestRefusalPrecedesUpload(t *testing.T) {
	var file bytes.Buffer

	w, _ := backupfile.NewWriter(&file, backupfile.Header{ID: "ID"})
	w.Add(backupfile.Process{Address: segue.Address{Kind: "a", Key: "1"}, Record: make([]byte, 8<<20)})
	w.Close()

	server := httptest.NewServer(httpapi.Admin(nil, httpapi.Options{})) // as in 0.1.0, the path is unknown
	defer server.Close()

	c, _ := admin.NewClient(admin.ClientConfig{Addr: server.URL})
	defer c.Close()

	_, err := c.Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), admin.RestoreOptions{}, func(r admin.Restore) {
		if r.Phase != admin.RestoreVerifying {
			t.Errorf("the upload has begun: %+v", r)
		}
	})
	wantError(t, err, segue.ErrUnsupported, "version of Segue")
}
