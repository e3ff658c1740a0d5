package memlimit

import (
	"fmt"

	"github.com/segue-cluster/segue"
)

const (
	// A write to a mirrored or stored process makes this many copies of the state outside containers: a snapshot, the
	// encoding, the record and its frames, and a buffer that is growing.
	writeCopies = 5
	// Only this many must fit, and are reserved for an oversized process: the runtime collects the earlier ones meanwhile.
	liveCopies = 3
	// A backup makes this many copies of the whole encoded state.
	wholeCopies = 3
	// A copy that needs less than this fraction of the limit fits into the reserve, and is never refused.
	reserveFraction = 10
	// A process is large if its peak exceeds both this fraction of the limit and minLarge.
	largeFraction = 32
	minLarge      = 1 << 20
)

// A Size describes the state of a process, in bytes.
type Size struct {
	Heap    int // in memory
	Encoded int
	Root    int // encoded, without the entries of containers
}

// Peak returns the memory that the process needs while it is written, moved and saved.
// One encoding is part of both factors.
func (s Size) Peak() uint64 { return uint64(s.Heap + wholeCopies*s.Encoded + (writeCopies-1)*s.Root) }

// Large reports whether the writes of the process need [Governor.AdmitLarge] on a node with the given limit.
func (s Size) Large(limit uint64) bool {
	return limit > 0 && s.Peak() > max(limit/largeFraction, minLarge)
}

// MaxPeak returns the [Size.Peak] up to which a process may grow. Another node with the same limit can take such a process.
func MaxPeak(limit uint64) uint64 { return limit / 100 * uint64(Low) }

// Oversized reports whether the process must not keep growing on a node with the given limit.
func (s Size) Oversized(limit uint64) bool { return s.Large(limit) && s.Peak() > MaxPeak(limit) }

// A LargeWrite is a turn that may change a large process.
type LargeWrite struct {
	Size

	Grows bool // its handler has enlarged the process while that was oversized
	// Drains is set for a timer or sent message of a process that is not growing. It runs even on a full node, because
	// the backlog may be what fills that.
	Drains bool
}

func (w LargeWrite) need(limit uint64) int64 {
	if w.Oversized(limit) {
		return int64(liveCopies * w.Root)
	}

	return int64(writeCopies * w.Root)
}

// Check returns why the write does not fit, given the bytes that other writes have reserved.
func (w LargeWrite) Check(u Usage, reserved int64) error {
	const remedy = `raise the memory limit, trim the process, replace it with "segue processes put", or delete it`

	// The usage may still include copies of the previous write, which are garbage by now.
	switch need := min(w.need(u.Limit), int64(liveCopies*w.Root)); {
	case w.Grows && w.Oversized(u.Limit):
		return segue.FromCode(segue.ErrMemoryLimit.Code(), fmt.Sprintf(
			"its state of %d MiB is too large to keep growing within a memory limit of %d MiB; %s", w.Heap>>20, u.Limit>>20, remedy))
	case u.plus(uint64(reserved+need)).Level() < Exhausted, w.Drains && (reserved == 0 || need == 0):
		return nil
	}

	return fmt.Errorf("%w (%s in use), and has no room to write a state of %d MiB; add nodes, %s",
		segue.ErrMemoryLimit, u, w.Heap>>20, remedy)
}

// AdmitLarge returns an error if a write must not run now. Otherwise it reserves the memory for the copies of the state, until
// the caller calls release.
func (g *Governor) AdmitLarge(w LargeWrite) (release func(), err error) {
	u := g.Usage()
	need := w.need(u.Limit)
	release = func() { g.copying.Add(-need) }

	err = w.Check(u, g.copying.Add(need)-need)
	if err == nil {
		return release, nil
	}

	release()

	if w.Grows {
		g.refusals.Add(1)
	} else {
		g.refusedTransient()
	}

	return nil, err
}

// AdmitCopy is like [Governor.AdmitLarge] for a backup or capture of a state with the given encoded size.
func (g *Governor) AdmitCopy(encoded int) (release func(), err error) {
	u, need := g.Usage(), int64(wholeCopies*encoded)

	reserved := uint64(g.copying.Add(need))
	if uint64(need) > u.Limit/reserveFraction && u.plus(reserved).Level() >= Spent {
		g.copying.Add(-need)
		g.refusedTransient()

		return nil, fmt.Errorf("%w (%s in use), and has no room to copy a state of %d MiB; add nodes or raise the limit",
			segue.ErrMemoryLimit, u, encoded>>20)
	}

	return func() {
		g.Charge(encoded) // the copy stays until it is fetched
		g.copying.Add(-need)
	}, nil
}

// AdmitMirrored returns an error if the node must give up a mirror instead of applying a write. The owner admits writes by its own
// memory, and may have more.
func (g *Governor) AdmitMirrored() error {
	if g.Level() < Low {
		return nil
	}

	return g.admitBelow(Spent)
}
