package preflight

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestLoadWireFormat(t *testing.T) {
	wiretest.Message(t, "load", &LoadRequest{To: segue.NodeID{1}, Shards: []segue.ShardID{3}})
	wiretest.Message(t, "loaded", &LoadResponse{Rate: 1.5, Write: 2, Move: 3, Bytes: 4, DrainTimeout: 5})
}

func TestForecast(t *testing.T) {
	const move = int64(time.Millisecond)

	for name, c := range map[string]struct {
		load          LoadResponse
		seconds, bake float64
		warning       string
	}{
		"idle":          {LoadResponse{Move: move}, 20, 0, ""},
		"large records": {LoadResponse{Move: move, Bytes: bytesPerSecond / 500}, 40, 0, ""},
		"cheap writes":  {LoadResponse{Move: move, Rate: 1000, Write: int64(80 * time.Microsecond)}, 30, 0.1, ""},
		"costly writes": {LoadResponse{Move: move, Rate: 3000, Write: int64(980 * time.Microsecond)}, 60, 3, "take 1.5 of the 2 CPUs of new"},
		"a long drain":  {LoadResponse{Move: 4 * move}, 80, 0, "old would need about 1m20s"},
	} {
		a, b := segue.NodeID{1}, segue.NodeID{2}
		c.load.DrainTimeout = int64(time.Minute)

		f, warnings := forecastOf([]ownerLoad{{c.load, "old", []plannedMove{{0, a, 10_000}, {1, b, 10_000}}}},
			map[segue.NodeID]*targetLoad{a: {name: "new", cpus: 2}, b: {name: "larger", cpus: 8}})

		if math.Abs(f.Seconds-c.seconds) > 0.01 || math.Abs(f.BakeCPUs-c.bake) > 0.01 || f.CPUs != 10 || f.WritesPerSecond != c.load.Rate {
			t.Errorf("%s: the forecast is %+v, want %v s and %v CPUs", name, f, c.seconds, c.bake)
		}

		if got := strings.Join(warnings, "\n"); len(warnings) != min(len(c.warning), 1) || !strings.Contains(got, c.warning) {
			t.Errorf("%s: the warnings are %q, want %q", name, got, c.warning)
		}
	}
}
