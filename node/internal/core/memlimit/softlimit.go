package memlimit

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"sync"

	automemlimit "github.com/KimMachineGun/automemlimit/memlimit"
)

// A softLimit keeps the runtime's memory limit at a share of the container's.
type softLimit struct {
	mu      sync.Mutex // guards the field below
	derived int64      // the value that was last set here; any other was set by the program or by GOMEMLIMIT
}

// runtimeLimit is shared by all nodes of a program, as the runtime's setting is.
var runtimeLimit softLimit

// DeriveSoftLimit sets the runtime's memory limit to 90% of the cgroup's, unless GOMEMLIMIT or the program has set
// one. Without it, garbage can grow as large as the live heap, and get a half-full node killed. A [Program] derives it
// again whenever the cgroup's limit changes.
func DeriveSoftLimit() error {
	group, _ := cgroupUsage(os.DirFS("/"))
	if group.Limit == 0 {
		// The library finds cgroups at unusual mount points, but ignores memory.high. It returns 0 if there is no limit.
		group.Limit, _ = automemlimit.FromCgroup()
	}

	return runtimeLimit.derive(group.Limit)
}

// derive adjusts the runtime's limit to that of the container, which is 0 for none.
func (s *softLimit) derive(container uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if current := debug.SetMemoryLimit(-1); current < unlimited && current != s.derived {
		return nil
	}

	if container == 0 {
		debug.SetMemoryLimit(math.MaxInt64)

		return nil
	}

	limit, err := automemlimit.Set(automemlimit.WithProvider(automemlimit.Limit(container)))
	if err != nil {
		return fmt.Errorf("set AUTOMEMLIMIT to a ratio such as 0.9, or to off: %w", err)
	}

	s.derived = limit

	return nil
}
