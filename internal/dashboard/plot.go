package dashboard

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/dashboard/stats"
)

// minLabelGap is the space that the label of a [stepMark] needs, in percent of the plot's width.
const minLabelGap = 14

// A plot shows one metric of both releases. Coordinates are percentages of its width and height.
type plot struct {
	*stats.Gauge

	Old, New    line
	Top, Middle string // labels of the axis, which starts at zero
	Start, End  time.Time
	Steps       []stepMark
}

type line struct {
	Total string // the metric's value over the whole rollout
	Path  string
}

// A stepMark is the start of a stage, the bake or the rollback.
type stepMark struct {
	X     string
	Label string // "" if the next mark is too close
	Left  bool   // the label does not fit on the right
}

func draw(g *stats.Gauge, points []stats.Point) plot {
	first, last := points[0], points[len(points)-1]
	p := plot{Gauge: g, Start: first.At.Add(-first.Length).UTC(), End: last.At.UTC()}
	x := func(at time.Time) float64 { return 100 * float64(at.Sub(p.Start)) / float64(p.End.Sub(p.Start)) }
	most := g.Axis

	for _, pair := range g.Values {
		for _, v := range []float64{pair.Old, pair.New} {
			if v > most { // false for NaN
				most = v
			}
		}
	}

	top, format := scale(g.Unit, most)
	p.Top, p.Middle = format(top), format(top/2)

	trace := func(side func(stats.Pair) float64) line {
		var path strings.Builder

		gap := true

		for i, pt := range points {
			v, at := side(g.Values[i]), max(x(pt.At.Add(-pt.Length/2)), 0)

			switch y := 100 - 100*v/top; {
			case math.IsNaN(v):
			case gap: // the zero-length segment shows an isolated value as a dot
				fmt.Fprintf(&path, "M%.1f %.1fh0", at, y)
			default:
				fmt.Fprintf(&path, "L%.1f %.1f", at, y)
			}

			gap = math.IsNaN(v)
		}

		if v := side(g.Total); !math.IsNaN(v) {
			return line{Total: format(v), Path: path.String()}
		}

		return line{Total: "no data"}
	}

	p.Old = trace(func(v stats.Pair) float64 { return v.Old })
	p.New = trace(func(v stats.Pair) float64 { return v.New })
	p.Steps = stepMarks(points, x)

	return p
}

func stepMarks(points []stats.Point, x func(time.Time) float64) []stepMark {
	var (
		marks  []stepMark
		before float64
	)

	for i, pt := range points {
		if i > 0 && pt.Step == points[i-1].Step {
			continue
		}

		at := max(x(pt.At.Add(-pt.Length)), 0)
		left, needed := at > 100-2*minLabelGap, float64(minLabelGap)

		if left {
			needed *= 3
		}

		if len(marks) > 0 && at-before < needed {
			marks[len(marks)-1].Label = ""
		}

		marks, before = append(marks, stepMark{X: fmt.Sprintf("%.1f%%", at), Label: pt.Step, Left: left}), at
	}

	return marks
}
