package gates

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

const (
	// How long clients may still use pages of the old release after their move, unless half of the stage is shorter.
	settleTime = 30 * time.Second
	// How much longer the last wait of a rollout lasts while an entry point is suspect.
	maxExtension = 2 * time.Minute
	// How many of the new handlers without a run a verdict names.
	maxUntried = 5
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
	var judged, result, untried string

	if rise, factor := g.Limits(); factor > 0 {
		f.entries = p.comparison.Latency(factor, paired.Contention{Most: o.Contention(0.9), Tail: o.Contention(0.999)})
		result = fmt.Sprintf("no judged entry point is significantly over %d times slower", factor)
	} else {
		f.entries = append(p.comparison.Errors(rise, p.waivers), p.endings.Findings(p.waivers)...)
		slices.SortStableFunc(f.entries, func(a, b paired.Finding) int { return cmp.Compare(b.Status, a.Status) })

		summaries := p.comparison.Summaries()
		coverage, _ := paired.Coverage(summaries)
		untried = p.untried(summaries)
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
	if f.verdict != gate.Fail {
		f.why += untried
	}

	return f
}

// untried returns a clause that names the service's new handlers without a run, or "". A feature that waits for
// node.Served stays off until the old nodes have left, so no gate sees it.
func (p *pairing) untried(summaries []paired.Summary) string {
	names := slices.DeleteFunc(slices.Clone(p.added), func(name string) bool {
		_, handler, _ := strings.Cut(name, ".")

		return handler == kind.PresenceRenewal || handler == kind.PresenceTick ||
			slices.ContainsFunc(summaries, func(s paired.Summary) bool { return s.Name == name && s.New.Count > 0 })
	})
	if len(names) == 0 {
		return ""
	}

	list := strings.Join(names[:min(len(names), maxUntried)], ", ")
	if len(names) > maxUntried {
		list += fmt.Sprintf(" and %d more", len(names)-maxUntried)
	}

	return "; " + phrase.Plural(len(names), "new handler", "new handlers") + " never ran: " + list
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
