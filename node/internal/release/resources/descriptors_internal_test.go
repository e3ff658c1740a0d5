//go:build linux || darwin

package resources

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestDescriptorsAreCountedUpToTheLimit(t *testing.T) { // not parallel: it exhausts the program's descriptors
	const limit = 200

	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}

	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: usual.Max}); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual) })

	for name, count := range map[string]func() *Descriptors{
		"read":   func() *Descriptors { return new(descriptorCounter).read() },
		"listed": func() *Descriptors { return new(descriptorCounter).list("/dev/fd") },
	} {
		t.Run(name, func(t *testing.T) {
			hold(t, 1) // the first file also starts the runtime's poller

			want := Descriptors{Open: count().Open + 50}

			hold(t, 50)

			if got := count(); *got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}

			hold(t, limit)

			if got := count(); got == nil || got.Open < limit || !got.Exhausted {
				t.Errorf("at the limit, got %+v", got)
			}
		})
	}

	if got := new(descriptorCounter).list("missing"); got != nil {
		t.Errorf("without a directory, got %+v", got)
	}
}

// hold opens n files, or as many as the limit allows, until the test ends.
func hold(t *testing.T, n int) {
	t.Helper()

	for range n {
		f, err := os.Open(os.DevNull)
		if errors.Is(err, syscall.EMFILE) {
			return
		}

		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { _ = f.Close() })
	}
}

func TestDescriptorsWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "usage", &Usage{Nodes: 1})
	wiretest.Message(t, "usage_descriptors", &Usage{Nodes: 1, Descriptors: &Descriptors{Open: 2, Exhausted: true}})
}
