package bench

import (
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/histogram"
)

// A Report is what a benchmark measured. Names of fields in JSON, of figures and
// of units are never changed, only added to.
type Report struct {
	Segue   string   `json:"segue"` // version
	Go      string   `json:"go"`
	CPUs    int      `json:"cpus"` // that Go uses
	Verb    Verb     `json:"verb"`
	Runs    int      `json:"runs"`            // that were begun; the last one may have failed
	Figures []Figure `json:"figures"`         // those of the machine first
	Goals   []Goal   `json:"goals"`           // of those figures that have one
	Moves   []Move   `json:"moves,omitempty"` // the timed moves of [Handoff]
}

// A Figure is one number of each run.
type Figure struct {
	Name   string    `json:"name"` // "machine." begins those that are not about Segue
	Unit   string    `json:"unit"`
	Median float64   `json:"median"` // of Runs, the lower one of two
	Runs   []float64 `json:"runs"`   // in their order
	Sample uint64    `json:"sample"` // measurements behind the number of a run, the fewest
	Of     string    `json:"of"`     // what the sample is of
}

// Least and Most return the extremes of the runs.
func (f *Figure) Least() float64 { return slices.Min(f.Runs) }

// Most returns the greatest number of the runs.
func (f *Figure) Most() float64 { return slices.Max(f.Runs) }

// rank is 0 for figures of the machine and 1 for others.
func (f *Figure) rank() int {
	if strings.HasPrefix(f.Name, "machine.") {
		return 0
	}

	return 1
}

// Figure returns the figure of a name, nil if there is none.
func (r *Report) Figure(name string) *Figure {
	for i := range r.Figures {
		if r.Figures[i].Name == name {
			return &r.Figures[i]
		}
	}

	return nil
}

// add takes the number of one run.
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
	percent      = "%"
	ratio        = "x"
	number       = "count"
)

// mebibyte is in bytes.
const mebibyte = 1 << 20

func newReport(c *Config) Report {
	return Report{
		Segue: segue.Version, Go: runtime.Version(), CPUs: runtime.GOMAXPROCS(0), Verb: c.Verb, Figures: []Figure{}, Goals: []Goal{},
	}
}
