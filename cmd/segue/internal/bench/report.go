package bench

import (
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/histogram"
)

// A Report holds the results of a benchmark.
type Report struct {
	Segue   string   `json:"segue"` // version
	Go      string   `json:"go"`
	CPUs    int      `json:"cpus"` // GOMAXPROCS
	Verb    Verb     `json:"verb"`
	Runs    int      `json:"runs"`            // runs started; the last may have failed
	Figures []Figure `json:"figures"`         // the machine's figures come first
	Moves   []Move   `json:"moves,omitempty"` // the timed moves of [Handoff]
}

// A Figure is a measured quantity, with one value for each run.
type Figure struct {
	Name   string    `json:"name"` // starts with "machine." if the figure describes the machine
	Unit   string    `json:"unit"`
	Median float64   `json:"median"` // median of Runs; the lower middle value for an even count
	Runs   []float64 `json:"runs"`   // the value of each run, in order
	Sample uint64    `json:"sample"` // smallest sample size of any run
	Of     string    `json:"of"`     // describes the samples
}

// Least returns the smallest value of the runs.
func (f *Figure) Least() float64 { return slices.Min(f.Runs) }

// Most returns the largest value of the runs.
func (f *Figure) Most() float64 { return slices.Max(f.Runs) }

// rank is 0 for figures of the machine and 1 for others.
func (f *Figure) rank() int {
	if strings.HasPrefix(f.Name, "machine.") {
		return 0
	}

	return 1
}

// Figure returns the named figure, or nil if there is none.
func (r *Report) Figure(name string) *Figure {
	for i := range r.Figures {
		if r.Figures[i].Name == name {
			return &r.Figures[i]
		}
	}

	return nil
}

// add records a figure's value for the current run.
func (r *Report) add(name, unit string, value float64, sample uint64, of string) {
	f := r.Figure(name)
	if f == nil {
		r.Figures = append(r.Figures, Figure{Name: name, Unit: unit, Sample: sample, Of: of})
		f = &r.Figures[len(r.Figures)-1]
	}

	f.Runs = append(f.Runs, value)
	f.Sample = min(f.Sample, sample)

	sorted := slices.Sorted(slices.Values(f.Runs))
	f.Median = sorted[(len(sorted)-1)/2]
}

// times adds the quantiles of durations.
func (r *Report) times(name, unit string, h *histogram.Histogram, of string) {
	for _, q := range [...]struct {
		name  string
		value time.Duration
	}{{"p50", h.Quantile(0.5)}, {"p99", h.Quantile(0.99)}, {"max", h.Max()}} {
		value := float64(q.value) / float64(time.Millisecond)
		if unit == microseconds {
			value = float64(q.value) / float64(time.Microsecond)
		}

		r.add(name+"."+q.name, unit, value, h.Count(), of)
	}
}

// Units.
const (
	milliseconds = "ms"
	microseconds = "us"
	seconds      = "s"
	mebibytes    = "MiB/s"
	mebibytesOf  = "MiB"
	perSecond    = "calls/s"
	bytesEach    = "B"
	ratio        = "x"
	number       = "count"
)

// mebibyte is the number of bytes in one MiB.
const mebibyte = 1 << 20

func newReport(c *Config) Report {
	return Report{Segue: segue.Version, Go: runtime.Version(), CPUs: runtime.GOMAXPROCS(0), Verb: c.Verb, Figures: []Figure{}}
}
