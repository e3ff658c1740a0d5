package memlimit

import (
	"io/fs"
	"math"
	"runtime/debug"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeriveSoftLimit(t *testing.T) {
	const none = math.MaxInt64

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))

	for name, tt := range map[string]struct {
		variable, ratio string
		unconfined      bool
		before, want    int64
		fails           bool
	}{
		"container":          {before: none, want: 9 << 30},
		"another ratio":      {ratio: "0.5", before: none, want: 5 << 30},
		"invalid ratio":      {ratio: "half", before: none, want: none, fails: true},
		"turned off":         {variable: "off", before: none, want: none},
		"set by the program": {before: 20 << 30, want: 20 << 30},
		"no limit":           {unconfined: true, before: none, want: none},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GOMEMLIMIT", tt.variable)

			if tt.ratio != "" {
				t.Setenv("AUTOMEMLIMIT", tt.ratio)
			}

			debug.SetMemoryLimit(tt.before)

			container := uint64(10 << 30)
			if tt.unconfined {
				container = 0
			}

			err := new(softLimit).derive(Usage{Limit: container})
			if got := debug.SetMemoryLimit(-1); got != tt.want || (err != nil) != tt.fails {
				t.Errorf("limit = %d, %v; want %d", got, err, tt.want)
			}
		})
	}
}

type exhaustedFS struct{}

func (exhaustedFS) Open(string) (fs.File, error) { return nil, syscall.EMFILE }

func TestLimitFollowsTheContainer(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))

	synctest.Test(t, func(t *testing.T) {
		p := &Program{read: readHeap, collect: func() {}, resize: new(softLimit).derive}
		group := func(file, limit string) fs.FS { return system("0::/\n", map[string]string{file: limit}) }
		expect := func(when string, root fs.FS, want uint64) {
			t.Helper()
			time.Sleep(cgroupEvery)

			p.root = root
			if err := p.Refresh(); err != nil || p.Usage().Limit != want {
				t.Errorf("%s: limit = %d, %v; want %d", when, p.Usage().Limit, err, want)
			}
		}

		expect("set", group("memory.max", "10000000000"), 9e9)
		expect("raised", group("memory.max", "20000000000"), 18e9)
		expect("unreadable", exhaustedFS{}, 18e9)
		expect("lowered", group("memory.high", "10000000000"), 9e9)
		expect("removed", group("memory.max", "max"), 0)
		debug.SetMemoryLimit(5e9)
		expect("set by the program", group("memory.max", "20000000000"), 5e9)
	})
}

func TestLimitLeavesRoomForOtherMemory(t *testing.T) {
	const gib = 1 << 30

	t.Setenv("GOMEMLIMIT", "")

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))

	synctest.Test(t, func(t *testing.T) {
		s := new(softLimit)
		p := &Program{read: s.readHeap, collect: func() {}, resize: s.derive}

		for _, step := range []struct{ used, runtime, reported int }{{325, 288, 640}, {485, 144, 640}, {700, 18, 640}, {0, 576, 576}} {
			time.Sleep(cgroupEvery)

			p.root = system("0::/\n", map[string]string{"memory.max": strconv.Itoa(640 * gib), "memory.current": strconv.Itoa(step.used * gib)})
			err := p.Refresh()

			if got, reported := int(debug.SetMemoryLimit(-1)/gib), int(p.Usage().Limit/gib); err != nil || got != step.runtime || reported != step.reported {
				t.Errorf("the runtime's limit is %d GiB and the node's %d, %v; want %+v", got, reported, err, step)
			}
		}
	})
}

// A low ratio already leaves room for other memory. A further cut could put the limit below a live heap that fits.
func TestLowRatioIsNotCutTwice(t *testing.T) {
	const gib = 1 << 30

	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("AUTOMEMLIMIT", "0.5")

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))

	s := new(softLimit)

	for _, step := range []struct{ outside, want uint64 }{{0, 320}, {245, 320}, {325, 288}, {485, 144}} {
		err := s.derive(Usage{Used: step.outside * gib, Limit: 640 * gib})

		if got := uint64(debug.SetMemoryLimit(-1) / gib); err != nil || got != step.want {
			t.Errorf("the runtime's limit is %d GiB, %v; want %+v", got, err, step)
		}
	}
}
