//go:build linux || darwin

package flock_test

import (
	"io"
	"log/slog"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/store/diskstore"
)

// Simulated time makes the wait for a lock end before the child process that holds it can call exec.
func TestStoresOpenWhileChildProcessesStart(t *testing.T) {
	stores := map[string]func(dir string) (io.Closer, error){
		"raft": func(dir string) (io.Closer, error) {
			return consensus.OpenStore(dir, slog.New(slog.DiscardHandler))
		},
		"embedded": func(dir string) (io.Closer, error) {
			return diskstore.Open(filepath.Join(dir, "store.db"), diskstore.Options{})
		},
	}

	for name, open := range stores {
		t.Run(name, func(t *testing.T) {
			startChildren(t)

			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()

				for range 200 {
					s, err := open(dir)
					if err != nil {
						t.Fatal(err)
					}

					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
				}
			})
		})
	}
}

// startChildren runs short child processes until the test ends.
func startChildren(t *testing.T) {
	t.Helper()

	var parents sync.WaitGroup
	t.Cleanup(parents.Wait)

	for range 4 {
		parents.Go(func() {
			for ctx := t.Context(); ctx.Err() == nil; {
				if err := exec.CommandContext(ctx, "true").Run(); err != nil && ctx.Err() == nil {
					t.Error(err)

					return
				}
			}
		})
	}
}
