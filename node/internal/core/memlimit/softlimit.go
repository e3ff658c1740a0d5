package memlimit

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"sync"

	automemlimit "github.com/KimMachineGun/automemlimit/memlimit"
)

// A softLimit keeps the runtime's memory limit at a share of what the container leaves to it.
type softLimit struct {
	mu      sync.Mutex // guards the fields below
	full    int64      // the share of the container's whole limit
	derived int64      // the value that was last set here; any other was set by the program or by GOMEMLIMIT
}

// runtimeLimit is shared by all nodes of a program, as the runtime's setting is.
var runtimeLimit softLimit

// DeriveSoftLimit sets the runtime's memory limit to 90% of the cgroup's, unless GOMEMLIMIT or the program has set
// one. Without it, garbage can grow as large as the live heap, and get a half-full node killed. A [Program] derives it
// again whenever the cgroup's limit, or its usage outside the Go runtime, changes.
func DeriveSoftLimit() error {
	group, _ := cgroupUsage(os.DirFS("/"))
	if group.Limit == 0 {
		// The library finds cgroups at unusual mount points, but ignores memory.high. It returns 0 if there is no limit.
		group.Limit, _ = automemlimit.FromCgroup()
	}

	return runtimeLimit.derive(Usage{Limit: group.Limit})
}

// derive adjusts the runtime's limit to that of the container, and to the container's usage outside the Go runtime.
func (s *softLimit) derive(outside Usage) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if current := debug.SetMemoryLimit(-1); current < unlimited && current != s.derived {
		return nil
	}

	if outside.Limit == 0 {
		debug.SetMemoryLimit(math.MaxInt64)

		return nil
	}

	limit, err := automemlimit.Set(automemlimit.WithProvider(automemlimit.Limit(outside.Limit)))
	if err != nil {
		return fmt.Errorf("set AUTOMEMLIMIT to a ratio such as 0.9, or to off: %w", err)
	}

	s.full, s.derived = limit, limit

	if limit < unlimited {
		// A ratio below the default has already left room for other memory.
		share := max(limit, int64(defaultRatio*float64(outside.Limit)))
		s.derived = min(limit, share-share/outsideSteps*outside.steps())
		debug.SetMemoryLimit(s.derived)
	}

	return nil
}

// defaultRatio is that of [automemlimit.Set].
const defaultRatio = 0.9

// outsideSteps is the precision with which the runtime's limit follows other memory, because each change pauses the program.
const outsideSteps = 64

// steps returns the used part of the limit in [outsideSteps]. The last two are always left to the runtime.
func (u Usage) steps() int64 { return min(int64(u.percent()*outsideSteps/100), outsideSteps-2) }

// readHeap reads the runtime. A derived limit is reported in full, because [Program] counts other memory as used.
func (s *softLimit) readHeap() heap {
	s.mu.Lock()
	defer s.mu.Unlock()

	h := readHeap()
	if h.limit == uint64(s.derived) {
		h.limit = uint64(s.full)
	}

	return h
}
