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

// The statistics of nodes add up, and a restart loses no counts.
func TestTurnsAddUp(t *testing.T) {
	t.Parallel()

	first, later := turns(1, map[int]uint64{1: 100}), turns(3, map[int]uint64{1: 150, 2: 150})

	for _, tt := range []struct {
		turns gate.Turns
		count uint64
	}{
		{later.Since(first), 200},
		{first.Since(later), 100},
		{later.Since(gate.Turns{}), 300},
		{gate.Turns{}.Plus(first).Plus(later), 400},
	} {
		if tt.turns.Count() != tt.count || tt.turns.Errors() != tt.count/100 {
			t.Errorf("got %+v, want %d turns of which 1%% failed", tt.turns, tt.count)
		}
	}
}
