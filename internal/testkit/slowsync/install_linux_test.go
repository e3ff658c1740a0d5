package slowsync_test

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/slowsync"
)

func TestMain(m *testing.M) { fleettest.Main(m, syncOnce) }

// syncOnce creates the file in its second argument, and syncs it with the system call in the first.
func syncOnce() error {
	if err := slowsync.Install(); err != nil {
		return err
	}

	f, err := os.Create(os.Args[2])
	if err != nil {
		return err
	}
	defer f.Close()

	if os.Args[1] == "fdatasync" {
		return syscall.Fdatasync(int(f.Fd()))
	}

	return f.Sync()
}

func TestSyncWaitsUntilTheDelayIsLowered(t *testing.T) {
	const held = 300 * time.Millisecond

	for _, call := range []string{"fsync", "fdatasync"} {
		disk, began := slowsync.New(t), time.Now()
		disk.SetDelay(time.Hour)
		time.AfterFunc(held, func() { disk.SetDelay(0) })
		fleettest.Run(t, fleettest.Self([]string{disk.Env()}, call, t.TempDir()+"/file"))

		if took := time.Since(began); took < held {
			t.Errorf("%s returned after %v, want at least %v", call, took, held)
		}
	}
}
