package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func TestMovesAsTableAndPlot(t *testing.T) {
	t.Parallel()

	moves := []bench.Move{
		{Figure: "handoff.timers", What: "Timer & rollout", Seconds: 8, ToBaseline: 2, AtMost: 2.5, PauseMS: 0.5, ClientMS: 4, ToBefore: 3},
		{Figure: "handoff.maps", What: "Map", Seconds: 4, ToBaseline: 3, AtMost: 2.5},
		{Figure: "redis.peace", What: "Redis", Seconds: 2},
	}
	want := `| move | time | of baseline | goal |  | pause p50 | client p99 | of p99 before |
| --- | ---: | ---: | ---: | --- | ---: | ---: | ---: |
| Timer & rollout | 8.00s | 2.00x | 2.50x | reached | 0.50 ms | 4.00 ms | 3.00x |
| Map | 4.00s | 3.00x | 2.50x | missed |  |  |  |
| Redis | 2.00s |  |  |  |  |  |  |
`

	if got := movesTable(moves).Markdown(); got != want {
		t.Errorf("Markdown:\n%s\nwant\n%s", got, want)
	}

	file := filepath.Join(t.TempDir(), "moves.svg")
	if err := writePlot(file, moves); err != nil {
		t.Fatal(err)
	}

	svg, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{"Timer &amp; rollout", `width="400"`, `width="200"`, `width="100" height="16" fill="#999999"`} {
		if !strings.Contains(string(svg), want) {
			t.Errorf("the plot lacks %s:\n%s", want, svg)
		}
	}
}
