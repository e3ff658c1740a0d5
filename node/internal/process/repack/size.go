package repack

import (
	"fmt"
	"math"
	"reflect"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	sizeSamples      = 256     // values from which the size of a state is estimated
	recursiveSamples = 1 << 14 // the most that are visited in a state that may have a cycle

	// A process that is not growing is measured once in this many writes.
	smallInterval = 128
	largeInterval = 32

	fullWeight  = 200 // the [host.Entry].Weight from which a process is oversized
	warnWeight  = fullWeight / 2
	heavyWeight = fullWeight / 16 // from here, each write is measured while the node is short of memory
)

// measure estimates the size of a state from the given number of values.
func measure(x host.Process, samples int) memlimit.Size {
	const negligible = 16 << 10

	s := memlimit.Size{Heap: wire.Footprint(x.State, samples)}
	if s.Heap < negligible {
		return s
	}

	s.Root = wire.Weigh(x.State, samples)
	s.Encoded = s.Root

	if x.HasContainers() {
		s.Encoded = wire.WeighAll(x.State, samples)
	}

	return s
}

// measureAll is measure without sampling, which a single large value can mislead.
func measureAll(x host.Process) memlimit.Size {
	if wire.Recursive(reflect.TypeOf(x.State)) {
		return measure(x, recursiveSamples)
	}

	return measure(x, math.MaxInt)
}

// dueForWeighing reports whether a turn is a write before which the state must be measured.
func (l *Limiter) dueForWeighing(x host.Process, need host.Need) bool {
	switch {
	case x.State == nil || need != host.NeedWrite:
		return false
	case x.Unweighed == 0 || (x.Weight >= heavyWeight && l.memory.Level() >= memlimit.Full):
		return true
	}

	x.Unweighed--

	return false
}

// admitBySize judges a write by the size of its state.
func (l *Limiter) admitBySize(x host.Process) (done func(), err error) {
	limit := l.memory.Limit()

	size, exact := l.Unwritable.sizeOf(x)
	if !exact {
		size = measure(x, sizeSamples)
	}

	if size.Large(limit) && deletes(x.Kind(), &x.Effect.Request.Body) {
		return done, nil
	}

	w, g := l.writeOf(x, size, limit), growthOf(&x.Content)
	if !exact && (g.due(size, limit) || (w.Large(limit) && w.Check(l.memory.Usage(), 0) != nil)) {
		w, exact = l.writeOf(x, measureAll(x), limit), true
	}

	if exact {
		g = g.next(writerOf(x), w.Size, limit)
		w.Grows = g.refuses(l.Unwritable.refusedFor(x))
	}

	if w.Large(limit) {
		done, err = l.memory.AdmitLarge(w)
	}

	if err == nil {
		l.record(x, w, limit)
		g.save(&x.Content)

		if g.Added[g.Writer] > handlerAllowance {
			l.Unwritable.retried(x)
		}

		if g.Writer != "" {
			x.Unweighed = 0
		}

		return done, nil
	}

	if exact {
		l.Unwritable.add(x, w)
	}

	x.Unweighed = 0

	return nil, fmt.Errorf("%s: %w", x.Addr, err)
}

func (l *Limiter) writeOf(x host.Process, size memlimit.Size, limit uint64) memlimit.LargeWrite {
	steady := weightOf(size, limit) <= max(x.Weight, heavyWeight) && !size.Oversized(limit)

	return memlimit.LargeWrite{
		Size:   size,
		Drains: steady && l.causeOf(x, host.NeedWrite) == memlimit.Delivery,
	}
}

func weightOf(s memlimit.Size, limit uint64) uint8 {
	return uint8(min(s.Peak()*fullWeight/max(memlimit.MaxPeak(limit), 1), fullWeight))
}

// record notes the size of a state whose write was admitted, and decides when it is measured again.
func (l *Limiter) record(x host.Process, w memlimit.LargeWrite, limit uint64) {
	weight := weightOf(w.Size, limit)

	switch {
	case weight > x.Weight, memlimit.Size{Root: w.Root}.Large(limit): // it is growing, or each write needs a reservation
		x.Unweighed = 0
	case weight >= warnWeight:
		x.Unweighed = largeInterval
	default:
		x.Unweighed = uint8(min(x.Effect.Ver, smallInterval)) // little is known of a young process
	}

	if weight >= warnWeight && x.Weight < warnWeight && w.Large(limit) {
		l.log.Warn("process has at least half the size at which its growth is refused; trim or split its state, or raise the memory limit",
			"process", x.Addr.String(), "bytes", w.Heap)
	}

	if weight > x.Weight || weight < x.Weight/2 { // a smaller decrease may be an error of sampling
		x.Weight = weight
	}
}

// AdmitCopy returns an error if there is no room to encode a process whole. Otherwise the caller calls done after the encoding.
func (l *Limiter) AdmitCopy(x host.Process) (done func(), err error) {
	limit, encoded := l.memory.Limit(), x.EncodedSize()
	if limit > 0 && x.State != nil && measure(x, sizeSamples).Large(limit) {
		encoded = measureAll(x).Encoded
	}

	if !(memlimit.Size{Encoded: encoded}).Large(limit) {
		return func() {}, nil
	}

	done, err = l.memory.AdmitCopy(encoded)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", x.Addr, err)
	}

	return done, nil
}
