package backup_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestBackupOfAnotherClusterIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "nightly")

		n := testcluster.Volatile(seguetest.New(t)).Start(v1())
		call(t, n, account(0), deposit{1})

		for range 2 {
			if _, err := n.Admin().BackupToFile(t.Context(), path, nil); err != nil {
				t.Fatal(err)
			}
		}

		current, _ := os.ReadFile(path)
		goldens, _ := filepath.Glob("testdata/*.segue")
		released, err := os.ReadFile(goldens[0]) // it has no cluster ID
		if err != nil {
			t.Fatal(err)
		}

		empty := testcluster.Volatile(seguetest.New(t)).Start(v1())

		for _, good := range [][]byte{current, released} {
			os.WriteFile(path, good, 0o600)

			_, err := empty.Admin().BackupToFile(t.Context(), path, nil)
			wantError(t, err, segue.ErrRefused, "another cluster")

			if now, _ := os.ReadFile(path); !bytes.Equal(now, good) {
				t.Error("the good backup was replaced")
			}
		}
	})
}

func TestBackupReplacesItsFileAfterACrashWithAsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, path := testcluster.Volatile(seguetest.New(t)), filepath.Join(t.TempDir(), "nightly")

		cfg := v1()
		cfg.DataDir, cfg.Durability = t.TempDir(), node.DurabilityAsync

		n := c.Start(cfg)
		call(t, n, account(0), deposit{1})

		if _, err := n.Admin().BackupToFile(t.Context(), path, nil); err != nil {
			t.Fatal(err)
		}

		c.Advance(5 * time.Second)
		c.Kill(n)

		n = c.Start(cfg)
		c.Advance(5 * time.Second)

		b, err := n.Admin().BackupToFile(t.Context(), path, nil)
		if err != nil || b.Processes != 1 || len(b.Losses) == 0 {
			t.Errorf("backup = %+v, %v; want one process and the possible losses", b, err)
		}
	})
}
