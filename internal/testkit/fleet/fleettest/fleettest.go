// Package fleettest adapts package fleet to tests: errors fail the test, and processes end with it.
package fleettest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

// Timeout ends a wait that hangs. It is not a bound on performance.
const Timeout = 90 * time.Second

const tailLines = 60

// A Fleet lives until the end of a test.
type Fleet struct {
	*fleet.Fleet

	tb testing.TB
}

// New returns a fleet in a temporary directory. If the test fails, the end of each log is printed,
// and the logs are copied to the directory that the variable E2E_LOGS names, if any.
// The fleet is [fleet.Fleet.Volatile], so that a test names the protection that it tests.
func New(tb testing.TB) *Fleet {
	tb.Helper()

	f, err := fleet.New(tb.TempDir())
	Must(tb, err)

	f.LogDir, f.Volatile = tb.TempDir(), true

	tb.Cleanup(func() {
		f.Close()

		if !tb.Failed() {
			return
		}

		tb.Log(f.Tails(tailLines))

		if keep := os.Getenv("E2E_LOGS"); keep != "" {
			Must(tb, os.CopyFS(filepath.Join(keep, tb.Name()), os.DirFS(f.LogDir)))
		}
	})

	return &Fleet{f, tb}
}

// Start is [fleet.Group.Start].
func (f *Fleet) Start(name string, c fleet.Command) *fleet.Process {
	f.tb.Helper()

	p, err := f.Fleet.Start(name, c)
	Must(f.tb, err)

	return p
}

// NewNode is [fleet.Fleet.NewNode].
func (f *Fleet) NewNode(name string) *fleet.Node {
	f.tb.Helper()

	n, err := f.Fleet.NewNode(name)
	Must(f.tb, err)
	f.tb.Cleanup(n.Admin.Close)

	return n
}

// Must ends the test if err is not nil.
func Must(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Fatal(err)
	}
}

// Addr returns a free loopback address.
func Addr(tb testing.TB) string {
	tb.Helper()

	addrs, err := ports.Free(1)
	Must(tb, err)

	return addrs[0]
}

// Context returns a context that ends after a timeout, or with the test.
func Context(tb testing.TB, timeout time.Duration) context.Context {
	tb.Helper()

	ctx, cancel := context.WithTimeout(tb.Context(), timeout)
	tb.Cleanup(cancel)

	return ctx
}

// Eventually is [Until] with [Timeout].
func Eventually(tb testing.TB, condition string, check func() error) {
	tb.Helper()
	Until(tb, fleet.Poller{Timeout: Timeout, Interval: 50 * time.Millisecond}, condition, check)
}

// Until waits until check returns nil. It gives up early if the test has failed.
func Until(tb testing.TB, p fleet.Poller, condition string, check func() error) {
	tb.Helper()

	ctx, cancel := context.WithCancel(tb.Context())
	defer cancel()

	Must(tb, p.Until(ctx, condition, func(context.Context) error {
		if tb.Failed() {
			cancel()
		}

		return check()
	}))
}

// InPhase fetches the current state of a rollout, and returns an error unless it is in the given phase.
func InPhase(ctx context.Context, c *admin.Client, of admin.Rollout, phase admin.Phase) (admin.Rollout, error) {
	ro, err := c.Rollout(ctx, of.Revision)
	if err == nil && ro.Phase != phase {
		err = fmt.Errorf("the rollout is %s, want %s: %s", ro.Phase, phase, ro.Message)
	}

	return ro, err
}
