package runqueue_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue/internal/base/runqueue"
)

// A long system call computes outside Go, as C does, but needs no C compiler.
func TestMeterSeesThreadsOutsideGo(t *testing.T) {
	var threads sync.WaitGroup
	defer threads.Wait()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	random, err := unix.Open("/dev/urandom", unix.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { unix.Close(random) })

	for range runtime.NumCPU() + 12 {
		threads.Go(func() {
			for buffer := make([]byte, 8<<20); ctx.Err() == nil; {
				unix.Read(random, buffer)
			}
		})
	}

	for m := new(runqueue.Meter); m.Read().Kernel == 0; time.Sleep(runqueue.TimeSlice) {
		if ctx.Err() != nil {
			t.Fatal("no reading has a queue in the kernel")
		}
	}
}
