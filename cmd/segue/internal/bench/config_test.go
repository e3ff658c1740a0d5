package bench_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func TestValidate(t *testing.T) {
	t.Parallel()

	for name, change := range map[string]func(c *bench.Config){
		"runs":      func(c *bench.Config) { c.Runs = 0 },
		"duration":  func(c *bench.Config) { c.Duration = time.Millisecond },
		"processes": func(c *bench.Config) { c.Processes = -1 },
		"size":      func(c *bench.Config) { c.Size = bench.MaxSize + 1 },
		"in total":  func(c *bench.Config) { c.Processes, c.Size = bench.MaxProcesses, bench.MaxSize },
		"local":     func(c *bench.Config) { c.Local = 0 },
		"remote":    func(c *bench.Config) { c.Remote = bench.MaxCallers + 1 },
		"idle time": func(c *bench.Config) { c.Rest = -1 },
		"peer":      func(c *bench.Config) { c.Peers = []bench.Peer{"valkey"} },
		"part":      func(c *bench.Config) { c.Only = []bench.Part{"small"} },
		"unknown":   func(c *bench.Config) { c.Verb = "nothing" },
	} {
		c := bench.Default(bench.Calls)
		change(&c)

		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("Validate = %v, want an error with %q", err, name)
		}
	}

	for _, v := range []bench.Verb{bench.Calls, bench.Handoff, bench.Idle} {
		if err := bench.Default(v).Validate(); err != nil {
			t.Errorf("the defaults of %s are refused: %v", v, err)
		}
	}
}
