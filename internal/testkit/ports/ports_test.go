package ports_test

import (
	"context"
	"net"
	"os/exec"
	"sync"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/ports"
)

// An address is never handed out twice, even if it is not bound yet.
func TestFree(t *testing.T) {
	t.Parallel()

	const n = 30

	seen := map[string]bool{}

	for range 10 {
		addrs, err := ports.Free(n)
		if err != nil {
			t.Fatal(err)
		}

		for _, a := range addrs {
			seen[a] = true
		}
	}

	if len(seen) != 10*n {
		t.Errorf("%d different addresses, want %d", len(seen), 10*n)
	}
}

// An address can be bound at once, even while this process forks children, which hold its descriptors until exec.
func TestFreeWhileProcessesStart(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithCancel(t.Context())

	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()

	for range 4 {
		wg.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "true").Run() // the last one is interrupted
			}
		})
	}

	for range 1000 {
		addrs, err := ports.Free(1)
		if err != nil {
			t.Fatal(err)
		}

		l, err := net.Listen("tcp", addrs[0]) //nolint:noctx // it does not wait
		if err != nil {
			t.Fatal(err)
		}

		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
