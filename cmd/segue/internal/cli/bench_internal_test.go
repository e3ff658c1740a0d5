package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func TestFigures(t *testing.T) {
	t.Parallel()

	for v, want := range map[float64]string{
		0: "0.00", 0.333: "0.33", -2.5: "-2.50", 12.34: "12.3", 1440.4: "1440", 123_456.7: "123,457", -50_000: "-50000",
	} {
		if got := figure(v); got != want {
			t.Errorf("figure(%v) = %q, want %q", v, got, want)
		}
	}
}

// A new table replaces the previous one and leaves the rest of the file unchanged.
func TestTableInAPage(t *testing.T) {
	t.Parallel()

	file := filepath.Join(t.TempDir(), "page.md")
	read := func() string {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		return string(b)
	}

	for _, text := range []string{"one\n", "two\n"} { // a new file, and one that has a table
		want := "<!-- x: begin -->\n" + text + "<!-- x: end -->\n"
		if err := writeBetween(file, "x", text); err != nil || read() != want {
			t.Errorf("writeBetween = %v, the file is %q, want %q", err, read(), want)
		}
	}

	page := "# Page\n<!-- y: begin -->\nold\n<!-- y: end -->\nend\n"
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := writeBetween(file, "x", "new\n"); err == nil || read() != page {
		t.Errorf("without a place for it: %v, the file is %q, want an error and no change", err, read())
	}

	if err := writeBetween(file, "y", "new\n"); err != nil || read() != strings.Replace(page, "old", "new", 1) {
		t.Errorf("writeBetween = %v, the file is %q", err, read())
	}
}

// Goals are written as Markdown, with the results of the compared systems.
func TestGoalsAsMarkdown(t *testing.T) {
	t.Parallel()

	a, _, _ := testApp(nil)
	redis := func(v float64) map[bench.Peer]float64 {
		m := make(map[bench.Peer]float64)
		m[bench.Redis] = v

		return m
	}
	r := bench.Report{Goals: []bench.Goal{
		{What: "Moved: CPU", Unit: "x", Runs: 1, Median: 1.234, Least: 1, Most: 2, AtMost: 1.3, Met: true, StallMS: 2, Peers: redis(1.7)},
		{What: "Calls | all", Unit: "calls/s", Runs: 1, Median: 100_000, Least: 1, Most: 200_000, AtLeast: 120_000},
		{What: "Code changed", Unit: "ms", Peers: redis(5)},
	}}
	want := `| what | segue | least | most | goal |  | redis | stalls |
| --- | ---: | ---: | ---: | ---: | --- | ---: | ---: |
| Moved: CPU | 1.23x | 1.00 | 2.00 | <= 1.30x | reached | 1.70x | 2.00 ms |
| Calls \| all | 100,000 calls/s | 1.00 | 200,000 | >= 120,000 calls/s | missed |  |  |
| Code changed |  |  |  |  |  | 5.00 ms |  |
`

	if got := a.goalsTable(&r).Markdown(); got != want {
		t.Errorf("Markdown:\n%s\nwant\n%s", got, want)
	}
}

func TestBenchRejectsPageWithoutMarkersBeforeMeasuring(t *testing.T) {
	t.Parallel()

	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(page, []byte("# Page\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	out, err := exec.CommandContext(t.Context(), "segue", "bench", "calls", "--runs", "1", "--duration", "50ms", "--markdown", page).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "<!-- segue bench calls: begin -->") || strings.Contains(string(out), "run 1 of 1") {
		t.Errorf("bench = %v, want it to name the markers without starting a run:\n%s", err, out)
	}
}
