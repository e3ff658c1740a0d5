package memlimit

import (
	"math"
	"runtime/debug"
	"testing"

	automemlimit "github.com/KimMachineGun/automemlimit/memlimit"
)

func TestDeriveSoftLimit(t *testing.T) {
	const none = math.MaxInt64

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))

	for name, tt := range map[string]struct {
		variable, ratio string
		cgroup          error
		before, want    int64
		fails           bool
	}{
		"container":          {before: none, want: 9 << 30},
		"another ratio":      {ratio: "0.5", before: none, want: 5 << 30},
		"invalid ratio":      {ratio: "half", before: none, want: none, fails: true},
		"turned off":         {variable: "off", before: none, want: none},
		"set by the program": {before: 20 << 30, want: 20 << 30},
		"no limit":           {cgroup: automemlimit.ErrNoLimit, before: none, want: none},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GOMEMLIMIT", tt.variable)

			if tt.ratio != "" {
				t.Setenv("AUTOMEMLIMIT", tt.ratio)
			}

			debug.SetMemoryLimit(tt.before)

			err := deriveSoftLimit(func() (uint64, error) { return 10 << 30, tt.cgroup })
			if got := debug.SetMemoryLimit(-1); got != tt.want || (err != nil) != tt.fails {
				t.Errorf("limit = %d, %v; want %d", got, err, tt.want)
			}
		})
	}
}
