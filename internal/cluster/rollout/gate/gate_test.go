package gate_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

func TestParse(t *testing.T) {
	t.Parallel()

	for _, text := range []string{"errors", "errors=0.5%", "errors=3", "latency", "latency=4x", "latency=1024", "crashes", "crashes=0", "http://x/y?q=a=b", "https://x"} {
		if g, err := gate.Parse(text); err != nil || g.String() != text || (g.Check() != "") != strings.Contains(text, "//") {
			t.Errorf("Parse(%q) = %+v, %v", text, g, err)
		}
	}

	for text, says := range map[string]string{
		"": "unknown gate", "error": "unknown gate", "errors=": "percentage", "errors=0": "percentage", "errors=100%": "percentage", "errors=NaN": "percentage",
		"latency=3x": "2x, 4x", "latency=1x": "2x, 4x", "latency=0": "2x, 4x", "latency=2048": "2x, 4x", "latency=x": "2x, 4x", "http://": "invalid URL",
		"resources=5": "size", "resources=0MiB": "size", "resources=-1GiB": "size",
		"crashes=-1": "count", "htps://u:pw@h": "htps://xxxxx@h", "http://u:p/w@h": "http://xxxxx@h", "sealed:!": "unknown gate",
	} {
		if _, err := gate.Parse(text); !errors.Is(err, segue.ErrBadRequest) || !strings.Contains(err.Error(), says) {
			t.Errorf("Parse(%q) = %v, want an error that says %q", text, err, says)
		}
	}
}

// turns builds a release's statistics from turn counts per bucket.
func turns(failed uint64, took map[int]uint64) gate.Turns {
	t := gate.Turns{Took: make([]uint64, 26), Failed: failed}
	for i, n := range took {
		t.Took[i] = n
	}

	return t
}

func TestJudge(t *testing.T) {
	t.Parallel()

	const us64, ms1, ms2, ms4, ms8 = 6, 10, 11, 12, 13 // buckets

	fine := turns(10, map[int]uint64{us64: 9_900, ms1: 100})

	tests := []struct {
		name, gate   string
		former, next gate.Turns
		want         gate.Verdict
		says         string
	}{
		{"nothing yet", "errors", fine, gate.Turns{}, gate.NoData, "the new release ran 0 turns, 100 are needed"},
		{"nothing to compare with", "latency", turns(0, map[int]uint64{1: 99}), fine, gate.NoData, "the old release ran 99 turns"},
		{"the same", "errors", fine, fine, gate.Pass, "0.10% of 10000 turns failed on the new release, 0.10% on the old (limit 1.10%)"},
		{"a few more", "errors", fine, turns(90, map[int]uint64{1: 10_000}), gate.Pass, "0.90%"},
		{"many more", "errors", fine, turns(200, map[int]uint64{1: 10_000}), gate.Fail, "2.00%"},
		{"too many, but it may be chance", "errors", fine, turns(4, map[int]uint64{1: 100}), gate.Pass, "4.00%"},
		{"all of the few", "errors", fine, turns(100, map[int]uint64{1: 100}), gate.Fail, "100.00%"},
		{"all of twenty", "errors", turns(0, map[int]uint64{1: 30}), turns(20, map[int]uint64{1: 20}), gate.Fail, "100.00% of 20"},
		{"one of one", "errors", fine, turns(1, map[int]uint64{1: 1}), gate.NoData, "ran 1 turns"},
		{"twenty without a baseline", "errors", turns(0, map[int]uint64{1: 2}), turns(20, map[int]uint64{1: 20}), gate.NoData, "ran 20 turns"},
		{"less is allowed", "errors=0.1%", fine, turns(90, map[int]uint64{1: 10_000}), gate.Fail, "0.90%"},
		{"both are bad", "errors", turns(5_000, map[int]uint64{1: 10_000}), turns(500, map[int]uint64{1: 1_000}), gate.Pass, "50.00%"},
		{"the same times", "latency", fine, fine, gate.Pass, ""},
		{"slower than anybody notices", "latency", fine, turns(0, map[int]uint64{ms1: 10_000}), gate.Pass, "over 1ms"},
		{"twice as long", "latency", turns(0, map[int]uint64{ms2: 1_000}), turns(0, map[int]uint64{ms4: 1_000}), gate.Pass, ""},
		{"four times", "latency", turns(0, map[int]uint64{ms2: 1_000}), turns(0, map[int]uint64{ms8: 1_000}), gate.Fail, "on the new release took over 4.096ms (limit 1%); old p99 is 2.048ms"},
		{"four times is allowed", "latency=4x", turns(0, map[int]uint64{ms2: 1_000}), turns(0, map[int]uint64{ms8: 1_000}), gate.Pass, ""},
		{"only the slowest", "latency", turns(0, map[int]uint64{ms2: 10_000}), turns(0, map[int]uint64{ms2: 9_700, 20: 300}), gate.Fail, "3.00%"},
		{"longer than all buckets", "latency", turns(0, map[int]uint64{ms2: 1_000}), turns(0, map[int]uint64{25: 1_000}), gate.Fail, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			g, err := gate.Parse(tt.gate)
			if err != nil {
				t.Fatal(err)
			}

			if got, why := g.Judge(tt.former, tt.next); got != tt.want || !strings.Contains(why, tt.says) || !strings.HasPrefix(why, tt.gate+": ") {
				t.Errorf("Judge() = %v, %q, want %v and %q", got, why, tt.want, tt.says)
			}
		})
	}
}

// The statistics of nodes add up, and a restart loses no counts.
func TestTurnsAddUp(t *testing.T) {
	t.Parallel()

	first, later := turns(1, map[int]uint64{1: 100}), turns(3, map[int]uint64{1: 150, 2: 150})

	errs, err := gate.Parse("errors")
	if err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		turns gate.Turns
		says  string
	}{
		{later.Since(first), "1.00% of 200 turns"},
		{first.Since(later), "1.00% of 100 turns"},
		{later.Since(gate.Turns{}), "1.00% of 300 turns"},
		{gate.Turns{}.Plus(first).Plus(later), "1.00% of 400 turns"},
	} {
		if _, why := errs.Judge(later, tt.turns); !strings.Contains(why, tt.says) {
			t.Errorf("Judge(%+v) says %q, want %q", tt.turns, why, tt.says)
		}
	}
}
