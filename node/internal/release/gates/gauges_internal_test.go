package gates

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

func TestPlotsAgreeWithTheirGates(t *testing.T) {
	t.Parallel()

	well, half := paired.Requests{Count: 100, P90: time.Millisecond}, paired.Requests{Count: 100, Rejected: 50}
	busy := judgedEntry{Status: admin.EntryPassed, Runs: paired.Summary{Name: "cart.add", Old: paired.Requests{Count: 9000}, New: well}}
	usage := resources.Summary{Old: resources.Usage{Heap: 9 << 20, Goroutines: 80}, New: resources.Usage{Nodes: 1, Goroutines: 4000}}

	for name, tt := range map[string]struct {
		gate      string
		verdict   gate.Verdict
		status    admin.EntryStatus
		runs      paired.Summary
		old, next float64
	}{
		"failed route":  {"errors", gate.Fail, admin.EntryFailed, paired.Summary{Old: well, New: half}, 0, 50},
		"another mix":   {"errors", gate.Pass, admin.EntryPassed, paired.Summary{Old: half, New: half}, 25, 25},
		"shared outage": {"errors", gate.Pass, admin.EntryPassed, paired.Summary{Old: well, New: half, Control: &half}, 25, 25},
		"intended":      {"errors", gate.Pass, admin.EntryIntended, paired.Summary{Old: well, New: half}, 0, 0},
		"excused":       {"errors", gate.Pass, admin.EntryPassed, paired.Summary{Old: well, New: paired.Requests{Count: 90, Rejected: 9, Excused: 9}}, 0, 0},
		"slow route":    {"latency", gate.Fail, admin.EntrySlow, paired.Summary{Old: well, New: paired.Requests{Count: 9, P90: time.Second}}, 1e6, 1e9},
		"leak":          {"resources", gate.Fail, admin.EntryPassed, paired.Summary{}, 80, 4000},
	} {
		tt.runs.Name = paired.Route.Name("POST /login")
		o := &overview{Entries: []judgedEntry{{Status: tt.status, Runs: tt.runs}, busy}, Usage: usage}

		var s series
		for i := range int64(3) {
			s.add(sample{totals: totals{Step: "5%", ElapsedMS: 1000 * i, Overview: o}})
		}

		g := s.trend([]gate.Opinion{{Gate: tt.gate, Verdict: tt.verdict}}).Gauges[0]
		if want := (stats.Pair{Old: tt.old, New: tt.next}); g.Total != want || len(g.Values) != 2 || g.Values[0] != want {
			t.Errorf("%s: %+v, want %v", name, g, want)
		}
	}
}
