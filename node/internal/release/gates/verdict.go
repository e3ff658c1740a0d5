package gates

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

const (
	// How long clients may still use pages of the old release after their move, unless half of the stage is shorter.
	settleTime = 30 * time.Second
	// How much longer the last wait of a rollout lasts while an entry point is suspect.
	maxExtension = 2 * time.Minute
)

// progressOf describes a rollout that has been in its phase for some time.
func progressOf(ro *ownership.Rollout, inPhase time.Duration) paired.Stage {
	switch s := stageOf(ro); {
	case s.Moving:
		return paired.Stage{}
	case s.Length < 0: // an operator ends the wait
		return paired.Stage{Settled: inPhase >= settleTime}
	default:
		return paired.Stage{
			Settled: inPhase >= min(s.Length/2, settleTime), Last: s.Last, Overdue: s.Last && inPhase >= s.Length+maxExtension,
		}
	}
}

// judge evaluates an errors or latency gate. The reason begins with what has failed, or else says how much was judged.
func (p *pairing) judge(g gate.Gate, o *gate.Observation) (f finding) {
	var judged, result string

	if rise, factor := g.Limits(); factor > 0 {
		f.entries = p.comparison.Latency(factor, paired.Contention{Most: o.Contention(0.9), Tail: o.Contention(0.999)})
		result = fmt.Sprintf("no judged entry point is significantly over %d times slower", factor)
	} else {
		f.entries = p.comparison.Errors(rise, p.waivers)
		coverage, _ := paired.Coverage(p.comparison.Summaries())
		judged, result = "judged "+coverage+"; ", "none succeeds less often"

		if len(p.waivers) > 0 {
			result += ", except as intended"
		}
	}

	const tooFew = "%sthe %s release has had %.0f of the %d runs that a pass needs"

	switch former, next := p.comparison.Totals(); {
	case next < gate.Enough:
		f.why, f.idle = fmt.Sprintf(tooFew, judged, "new", next, gate.Enough), true
	case former < gate.Enough:
		f.why, f.idle = fmt.Sprintf(tooFew, judged, "old", former, gate.Enough), true
	default:
		f.verdict, f.why = gate.Pass, judged+result
	}

	worst := f.entries.Worst()
	f.holds = worst.Status != paired.None && p.stage.Last && !p.stage.Overdue

	switch {
	case worst.Status == paired.None:
	case worst.Status >= paired.Proven:
		f.verdict, f.idle = gate.Fail, false
		f.why = worst.Why + others(f.entries)
		f.final = worst.Status == paired.Final || p.stage.Overdue
	case worst.Status == paired.Suspected, f.holds:
		f.verdict, f.idle = gate.NoData, false
		f.why = worst.Why + "; waiting for more data"
	default:
		f.why = worst.Why + "; too little to judge"
	}

	f.why = g.String() + ": " + f.why

	return f
}

// others counts the proven findings after the first.
func others(list paired.Findings) string {
	more := uint64(0)

	for _, f := range list[1:] {
		if f.Status >= paired.Proven {
			more++
		}
	}

	if more == 0 {
		return ""
	}

	return " (and " + phrase.Plural(more, "more entry point", "more entry points") + ")"
}
