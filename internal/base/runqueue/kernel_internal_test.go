package runqueue

import (
	"testing"
	"time"
)

func TestThreadsWithoutAProcessorAreAQueue(t *testing.T) {
	t.Parallel()

	const ms = time.Millisecond

	for name, tt := range map[string]struct {
		procs int
		busy  []int
		cpus  float64
		want  Reading
	}{
		"a quarter of a CPU":   {16, []int{15, 15, 15}, 0.25, Reading{Procs: 2, Runnable: 14, Delay: 520 * ms, Kernel: 520 * ms}},
		"computing in C":       {2, []int{100, 100}, 2, Reading{Procs: 2, Runnable: 99, Delay: 490 * ms, Kernel: 490 * ms}},
		"enough processors":    {16, []int{15, 15, 15}, 15, Reading{Procs: 15}},
		"one burst of threads": {16, []int{0, 0, 15}, 0.01, Reading{Procs: 2}},
		"the queue has gone":   {16, []int{15, 15, 1}, 0.25, Reading{Procs: 2}},
		"unknown CPU time":     {16, []int{15, 15}, 0, Reading{Procs: 16}},
	} {
		var (
			k   kernelQueue
			s   threadSample
			got Reading
		)

		for _, busy := range tt.busy {
			s = threadSample{busy: busy, at: s.at.Add(100 * ms), cpu: s.cpu + time.Duration(tt.cpus*float64(100*ms))}
			got = k.add(Reading{Procs: tt.procs}, s)
		}

		got.Delay, got.Kernel = got.Delay.Round(ms), got.Kernel.Round(ms)
		if got != tt.want {
			t.Errorf("%s: reading = %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestThreadsOfTheRuntimeDoNotComputeInC(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		native, busy int
		want         float64
	}{
		"three block, and two of the runtime wait": {3, 4, 0},
		"half of them compute":                     {100, 54, 0.5},
		"all compute":                              {100, 110, 1},
	} {
		if got := (goroutines{running: 2, native: tt.native}).nativeShare(tt.busy); got != tt.want {
			t.Errorf("%s: share = %v, want %v", name, got, tt.want)
		}
	}
}
