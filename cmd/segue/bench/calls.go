package bench

import (
	"context"
	"fmt"
	"time"
)

// calledProcesses is the number of processes that calls go to.
const calledProcesses = 1024

// calls measures calls of processes on the same node, and of processes on
// another one.
func (b *bench) calls(ctx context.Context) error {
	return b.inCluster(ctx, func(ctx context.Context, c *nodes) error {
		owner, err := c.start(ctx, oldRelease, 1)
		if err != nil {
			return err
		}

		// A node of another release owns nothing: what is called through it is
		// always elsewhere.
		other, err := c.start(ctx, newRelease, 0)
		if err != nil {
			return err
		}

		for _, name := range [...]string{kind, nonBlocking} {
			if err := c.fillKind(ctx, name, calledProcesses, MinSize); err != nil {
				return err
			}
		}

		return b.watched(ctx, "calls", func(ctx context.Context) error {
			for _, p := range [...]struct {
				name, kind string
				through    *member
				callers    int
			}{{"local", kind, owner, b.Local}, {"nonblocking", nonBlocking, owner, b.Local}, {"remote", kind, other, b.Remote}} {
				b.note("  %s calls", p.name)

				if err := b.path(ctx, "calls."+p.name, callerOf(p.kind, calledProcesses, p.through), p.callers); err != nil {
					return fmt.Errorf("%s calls: %w", p.name, err)
				}
			}

			b.addRatio("calls.nonblocking.rate.to_local", "calls.nonblocking.rate", "calls.local.rate",
				"calls, relative to those of an ordinary kind in the same run")

			return nil
		})
	})
}

// path measures how many calls go over a path, and how long they take when there
// are fewer.
func (b *bench) path(ctx context.Context, name string, c *caller, callers int) error {
	rate, err := b.capacity(ctx, name, c, callers)
	if err != nil {
		return err
	}

	h, err := c.openFor(ctx, rate, b.Duration)
	if err == nil {
		h.add(&b.report, name+".open", rate)
	}

	return err
}

// capacity measures a closed loop and returns the rate of the open one that
// follows.
func (b *bench) capacity(ctx context.Context, name string, c *caller, callers int) (rate int, err error) {
	var calls uint64

	s, err := spend(func() (err error) {
		calls, err = c.closed(ctx, callers, b.Duration)

		return err
	})
	if err != nil {
		return 0, err
	}

	n, of := float64(calls), fmt.Sprintf("calls by %d callers in a closed loop", callers)
	b.report.add(name+".rate", perSecond, n/s.wall.Seconds(), calls, of)
	b.report.add(name+".cpu", microseconds, float64(s.cpu)/float64(time.Microsecond)/n, calls, of+", all nodes and callers")
	b.report.add(name+".allocations", number, float64(s.mallocs)/n, calls, of+", all nodes and callers")

	return max(int(n/s.wall.Seconds())*b.Load/100, 1), nil
}
