package durable

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/store/diskstore"
)

// warnAtReserves is the available space, as a multiple of the reserve, below which a node warns.
const warnAtReserves = 2

// A Volume is a store that knows its free space, as a [diskstore.Store] does.
type Volume interface {
	Space() diskstore.Space
	MeasureSpace() diskstore.Space
}

// A Reserve refuses growth when free disk space falls below a margin, the reserve. The writer never skips a write,
// so a write that does not fit would block all deletions behind it. The zero value refuses nothing.
type Reserve struct {
	Volume Volume
	Policy *Policy
	Log    *slog.Logger

	warned bool // the current shortage has been logged; only Warning uses it
}

// AdmitShard returns an error once half of the reserve is used. Shards are accepted for longer than new processes,
// because a stopping peer may have no other target.
func (r *Reserve) AdmitShard() error { return r.require(2) }

// AdmitProcess returns an error if a process of a kind may not be created.
func (r *Reserve) AdmitProcess(kind string) error { return r.ifStored(kind, r.require(1)) }

// AdmitWrite returns an error once half of the reserve is used. Until then, handlers can delete their processes.
// Timers continue until a quarter is left, because those that expire data free space without an operator.
func (r *Reserve) AdmitWrite(kind string, timer bool) error {
	if timer {
		return r.ifStored(kind, r.require(4))
	}

	return r.ifStored(kind, r.require(2))
}

// AdmitMirrored refuses a mirror's writes once only a quarter of the reserve is left. That is later than
// AdmitWrite, so an owner whose disk fills at the same rate refuses calls first, and does not lose its mirror.
func (r *Reserve) AdmitMirrored(kind string) error { return r.ifStored(kind, r.require(4)) }

func (r *Reserve) ifStored(kind string, err error) error {
	if err != nil && r.Policy.Kinds[kind] != handoff.Volatile {
		return err
	}

	return nil
}

// require returns an error unless the reserve, divided by divisor, is available.
func (r *Reserve) require(divisor int64) error {
	if r.Volume == nil {
		return nil
	}

	if space := r.Volume.Space(); space.Available < space.Reserve/divisor {
		return fmt.Errorf("%s: %w", describeSpace(space), segue.ErrStorage)
	}

	return nil
}

// short reports whether the space was low enough for a warning when it was last measured.
func (r *Reserve) short() bool { return r.Volume != nil && isShort(r.Volume.Space()) }

func isShort(s diskstore.Space) bool { return s.Available < warnAtReserves*s.Reserve }

// Warning measures the space and describes a shortage, or returns "". Call it every second, from one goroutine.
func (r *Reserve) Warning(ctx context.Context, _ time.Duration) string {
	if r.Volume == nil {
		return ""
	}

	space := r.Volume.MeasureSpace()
	if !isShort(space) {
		r.warned = false

		return ""
	}

	if !r.warned {
		r.Log.WarnContext(ctx, "the store is low on disk space", "available_bytes", space.Available, "reserve_bytes", space.Reserve)
		r.warned = true
	}

	return describeSpace(space)
}

func describeSpace(s diskstore.Space) string {
	return fmt.Sprintf(`the store has %d MiB of disk space left, and refuses new processes below %d MiB and writes below half of that; `+
		`enlarge the volume or run "segue processes delete"`, s.Available>>20, s.Reserve>>20)
}
