package repack

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// namedFor is how long a refusal of growth is reported after other handlers have changed the process.
const namedFor = 15 * time.Second

// Unwritable tracks the processes whose writes are refused for their size.
type Unwritable struct {
	host   Host
	memory *memlimit.Governor
	log    *slog.Logger

	all syncmap.Map // segue.Address -> *refusedWrite
}

// A refusedWrite is the first refusal at one version of a process.
type refusedWrite struct {
	memlimit.LargeWrite

	shard   segue.ShardID
	version uint64
	at      time.Time
	logged  atomic.Bool
	since   atomic.Pointer[time.Time] // the first refusal at any version, or the last write of a refused handler
}

// sizeOf returns the size of a process, if it is unchanged since a refusal.
func (u *Unwritable) sizeOf(x host.Process) (memlimit.Size, bool) {
	value, _ := u.all.Load(x.Addr)
	if w, ok := value.(*refusedWrite); ok && w.version == x.Effect.Ver {
		return w.Size, true
	}

	return memlimit.Size{}, false
}

// refusedFor returns how long writes to a process have been refused.
func (u *Unwritable) refusedFor(x host.Process) time.Duration {
	if value, ok := u.all.Load(x.Addr); ok {
		return time.Since(*value.(*refusedWrite).since.Load())
	}

	return 0
}

// retried starts that time again.
func (u *Unwritable) retried(x host.Process) {
	if value, ok := u.all.Load(x.Addr); ok {
		value.(*refusedWrite).since.Store(new(time.Now()))
	}
}

func (u *Unwritable) add(x host.Process, w memlimit.LargeWrite) {
	next := &refusedWrite{LargeWrite: w, shard: x.Shard(), version: x.Effect.Ver, at: time.Now()}
	next.since.Store(new(next.at))

	value, _ := u.all.Load(x.Addr)
	if last, ok := value.(*refusedWrite); ok {
		if last.version == next.version && (last.Grows || !w.Grows) {
			return
		}

		next.logged.Store(last.logged.Load())
		next.since.Store(last.since.Load())
	}

	u.all.Store(x.Addr, next)
}

// Stalled names the largest process that may not grow, or has had no room for the given time, or returns "". It logs each such
// process once, and forgets the others, so one goroutine must call it every few seconds.
func (u *Unwritable) Stalled(ctx context.Context, least time.Duration) (text string) {
	count, largest := 0, 0

	for key, value := range u.all.Range {
		addr, w := key.(segue.Address), value.(*refusedWrite)
		usage := u.memory.Usage()

		err := w.Check(usage, 0)
		recent := w.Grows && time.Since(w.at) < namedFor

		if err == nil || (!recent && !u.unchanged(addr, w)) {
			u.all.CompareAndDelete(key, value)

			continue
		}

		if !w.Grows && time.Since(w.at) < least {
			continue
		}

		if !w.logged.Swap(true) {
			u.log.ErrorContext(ctx, "process is too large; refusing its writes", "process", addr.String(), "err", err)
		}

		count++

		if w.Heap > largest {
			largest, text = w.Heap, fmt.Sprintf("%s: %v", addr, err)
		}
	}

	if count == 0 {
		return ""
	}

	return fmt.Sprintf("writes to %s are refused: %s", phrase.Plural(count, "large process", "large processes"), text)
}

// unchanged reports whether a process still runs here, in the version that was refused.
func (u *Unwritable) unchanged(addr segue.Address, w *refusedWrite) (same bool) {
	u.host.Driver().InspectAt(w.shard, addr, func(r *handoff.Replica) {
		version, _ := r.Version(addr)
		same = r.Runs(addr) && version == w.version
	})

	return same
}
