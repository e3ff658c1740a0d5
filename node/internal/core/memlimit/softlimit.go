package memlimit

import (
	"fmt"
	"runtime/debug"

	automemlimit "github.com/KimMachineGun/automemlimit/memlimit"
)

// DeriveSoftLimit sets the runtime's memory limit to 90% of the cgroup's, unless GOMEMLIMIT or the program has set
// one. Without it, garbage can grow as large as the live heap, and get a half-full node killed.
func DeriveSoftLimit() error { return deriveSoftLimit(automemlimit.FromCgroup) }

func deriveSoftLimit(container automemlimit.Provider) error {
	limit, err := container()
	limited := err == nil // the provider fails if there is no cgroup, or the cgroup has no limit

	if !limited || debug.SetMemoryLimit(-1) < unlimited {
		return nil
	}

	if _, err := automemlimit.Set(automemlimit.WithProvider(automemlimit.Limit(limit))); err != nil {
		return fmt.Errorf("set AUTOMEMLIMIT to a ratio such as 0.9, or to off: %w", err)
	}

	return nil
}
