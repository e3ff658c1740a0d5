package gates

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// A route that fails at once costs next to nothing, so its fix needs many times the CPU.
func TestFixIsNoBusyLoop(t *testing.T) {
	t.Parallel()

	route := func(failures float64) paired.Reading {
		return paired.Reading{paired.Route.Name("GET /render"): {Shards: paired.Shards{{100, failures}}}}
	}

	node := func(program string, cores, second float64) []*resources.Reading {
		usage := resources.Usage{Nodes: 1, Work: resources.Work{CPU: cores * second, Calls: 50 * second}}

		return []*resources.Reading{{Program: program, Usage: usage, Recent: resources.Work{CPU: cores, Calls: 100}}}
	}

	for name, tt := range map[string]struct {
		oldFailures, newFailures float64
		want                     gate.Verdict
		why                      string
	}{
		"a fix":          {100, 0, gate.Pass, "repairs route GET /render: timers, CPU"},
		"nothing to fix": {5, 0, gate.Fail, "CPU cores"},
		"still broken":   {100, 100, gate.Fail, "CPU cores"},
	} {
		e := newEvaluation(&ownership.Rollout{Gates: []string{"resources", "errors"}}, nil)
		e.pairing = newPairing(1, nil)
		e.pairing.seed(reading{runs: route(tt.oldFailures)})

		for second := range 60 {
			e.pairing.comparison.Advance(nil, route(tt.newFailures), paired.Stage{Alone: true})
			e.usage.Add(resources.Sample{
				At: time.Duration(second) * time.Second, Stage: resources.Stage{Length: time.Minute, Last: true},
				Old: node("old", 0.05, float64(second)), New: node("new", 0.5, float64(second)),
			})
		}

		if got := e.judgeUsage(e.gates[0]); got.verdict != tt.want || !strings.Contains(got.why, tt.why) {
			t.Errorf("%s: got %+v, want %v with %q", name, got, tt.want, tt.why)
		}
	}
}
