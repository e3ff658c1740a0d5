package memlimit

import (
	"io/fs"
	"math"
	"runtime/debug"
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

			err := new(softLimit).derive(container)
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
