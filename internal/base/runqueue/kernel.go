package runqueue

import (
	"bytes"
	"math"
	"os"
	"time"
)

const (
	// This many threads never count as a queue. It is also the smallest GOMAXPROCS that the runtime derives from a quota.
	fewThreads = 2
	// The processors that a program gets are averaged over two periods of a cgroup's quota, and taken to be at least minCPUs.
	supplyWindow = 200 * time.Millisecond
	minCPUs      = 0.1
	// The pause between two scans of the threads, for each thread. It keeps their cost near 1% of a processor.
	scanRest = 2 * time.Millisecond
)

// A threadSample has the threads that want a processor, except the meter's, and the CPU time of the program.
type threadSample struct {
	busy int
	at   time.Time
	cpu  time.Duration // 0 if unknown
}

// A kernelQueue compares the busy threads with the processors that they get. The Go scheduler sees no queue if
// GOMAXPROCS exceeds those, or if goroutines compute in C.
type kernelQueue struct {
	last      threadSample
	wall, cpu float64 // recent seconds with several busy threads, and the CPU seconds that they got
}

// add returns the reading that the scheduler would give if the waiting threads were in its own queue.
func (k *kernelQueue) add(r Reading, s threadSample) Reading {
	if s.cpu == 0 {
		return r
	}

	busy := min(s.busy, k.last.busy)
	if busy >= fewThreads {
		elapsed := s.at.Sub(k.last.at).Seconds()
		kept := math.Exp(-elapsed / supplyWindow.Seconds())
		k.wall, k.cpu = kept*k.wall+elapsed, kept*k.cpu+(s.cpu-k.last.cpu).Seconds()
	}

	k.last = s

	cpus := minCPUs
	if k.wall > 0 {
		cpus = max(k.cpu/k.wall, minCPUs)
	}

	served := max(int(math.Round(cpus)), fewThreads)
	r.Procs = min(r.Procs, served)

	if waiting := busy - served; waiting > 0 {
		r.Kernel = time.Duration(float64(waiting) * float64(TimeSlice) / cpus)
		r.Runnable, r.Delay = max(r.Runnable, 1)+waiting, r.Delay+r.Kernel
	}

	return r
}

// nativeThreads tells the goroutines that compute outside Go from those that block there. It finds none without Linux's /proc.
type nativeThreads struct {
	share float64 // of the native goroutines that computed at the last scan
	next  time.Time
}

func (n *nativeThreads) computing(g goroutines) int {
	if g.native <= fewThreads {
		return 0
	}

	if time.Now().After(n.next) {
		busy, all := scanThreads()
		n.share = g.nativeShare(busy)
		n.next = time.Now().Add(time.Duration(all) * scanRest)
	}

	return int(math.Round(n.share * float64(g.native)))
}

// nativeShare returns the share of the native goroutines that compute, given the busy threads. A few of those are the
// runtime's own, which wait for a processor whenever a quota is used up.
func (g goroutines) nativeShare(busy int) float64 {
	return min(max(float64(busy-g.running-fewThreads)/float64(g.native), 0), 1)
}

// scanThreads counts the threads of the program, and those that run or wait for a processor.
func scanThreads() (busy, all int) {
	const tasks = "/proc/self/task/"

	threads, _ := os.ReadDir(tasks)
	for _, t := range threads {
		stat, _ := os.ReadFile(tasks + t.Name() + "/stat") // the thread may have ended
		if bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" R")) {
			busy++
		}
	}

	return busy, len(threads)
}
