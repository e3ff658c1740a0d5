//go:build e2e && linux

package overload_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// crunchTime is the CPU time of one job.
const crunchTime = 20 * time.Millisecond

type (
	// A cruncher counts the jobs that it has computed.
	cruncher struct{ Jobs int }
	// A job that begins after Until costs nothing, so that a burst ends in time on any machine.
	job struct {
		Rounds int
		Until  time.Time
	}
	// A booking sets a timer for a job, or sends the job to other crunchers.
	booking struct {
		Job job
		At  time.Time
		To  []string
	}
	// The tally is the number of jobs that the answering node has computed.
	tally struct{}
)

var (
	crunched atomic.Int64
	checksum atomic.Uint64 // keeps the compiler from removing the arithmetic
)

func compute(rounds int) {
	var x uint64
	for i := range uint64(rounds) {
		x = x*x + i
	}

	checksum.Store(x)
}

// roundsPerJob measures how much arithmetic takes [crunchTime] of CPU.
var roundsPerJob = sync.OnceValue(func() int {
	const sample = 400_000_000

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	var before, after unix.Timespec

	unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
	compute(sample)
	unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)

	return int(sample * int64(crunchTime) / (after.Nano() - before.Nano()))
})

func crunch(_ *node.Turn, c *cruncher, j job) (count, error) {
	if time.Now().Before(j.Until) {
		compute(j.Rounds)
	}

	c.Jobs++

	crunched.Add(1)

	return count{c.Jobs}, nil
}

func book(t *node.Turn, _ *cruncher, b booking) (count, error) {
	if len(b.To) == 0 {
		return count{}, t.After("job", max(time.Until(b.At), time.Millisecond), b.Job)
	}

	for _, to := range b.To {
		if err := t.Send(to, b.Job); err != nil {
			return count{}, err
		}
	}

	return count{}, nil
}

func cruncherKind() node.Kind {
	return node.NewKind(schema.MustDefine[cruncher]("cruncher", 1), node.On("crunch", crunch), node.On("book", book),
		node.Query("count", func(_ *node.Turn, c *cruncher, _ struct{}) (count, error) { return count{c.Jobs}, nil }),
		node.Query("tally", func(*node.Turn, *cruncher, tally) (count, error) { return count{int(crunched.Load())}, nil }))
}
