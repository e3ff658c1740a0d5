package gates

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// strikes is the number of consecutive failures after which a gate fails the rollout. A final [finding] fails it
// at once.
const strikes = 3

// An evaluation combines the gates of one rollout into a verdict.
type evaluation struct {
	prober   *prober
	gates    []gate.Gate // those of the rollout, then the implicit crashes gate
	failures []int       // consecutive failures, by gate
	found    []finding   // the latest, by gate
	pairing  *pairing    // compares the releases shard by shard; nil without an errors or latency gate
	usage    resources.Monitor
	stage    notes.Stage // the current one
}

func newEvaluation(ro *ownership.Rollout, p *prober) *evaluation {
	e := &evaluation{prober: p}

	for _, text := range ro.Gates {
		g, _ := gate.Parse(text) // a gate from a later version of Segue evaluates to NoData
		e.gates = append(e.gates, g)
	}

	if !slices.ContainsFunc(e.gates, gate.Gate.CountsCrashes) {
		e.gates = append(e.gates, gate.Crashes())
	}

	e.failures = make([]int, len(e.gates))
	e.found = make([]finding, len(e.gates))

	return e
}

func (e *evaluation) judgesResources() bool {
	return slices.ContainsFunc(e.gates, gate.Gate.CountsResources)
}

// evaluate runs all gates once. If silent is set, it names an owner on the new release that did not
// respond, and so may have crashed.
func (e *evaluation) evaluate(ctx context.Context, ro *ownership.Rollout, o *gate.Observation, silent string) rollout.Judgement {
	each := make([]gate.Opinion, len(e.gates))

	var wg sync.WaitGroup

	for i := range e.gates {
		wg.Go(func() { each[i] = e.result(ctx, i, ro, o, silent) })
	}

	wg.Wait()

	severity := map[gate.Verdict]int{gate.Pass: 0, gate.NoData: 1, gate.Fail: 2}
	worst := slices.MaxFunc(each, func(a, b gate.Opinion) int { return cmp.Compare(severity[a.Verdict], severity[b.Verdict]) })
	j := rollout.Judgement{
		Revision: ro.Revision, Verdict: worst.Verdict, Why: worst.Why, Each: each, Idle: worst.Verdict == gate.NoData,
	}

	for i := range e.gates {
		j.Idle = j.Idle && (each[i].Verdict == gate.Pass || (e.found[i].idle && e.failures[i] == 0))
		j.Holds = j.Holds || e.found[i].holds
	}

	j.Fixes = (j.Verdict == gate.Pass || j.Idle) && e.pairing.usable() && (e.pairing.comparison.Fixes() || e.delaysFix())

	// The implicit gate is listed only when it has something to report.
	if n := len(ro.Gates); len(each) > n && each[n].Verdict == gate.Pass && o.NewCrashes == 0 {
		j.Each = each[:n]
	}

	return j
}

// A finding is the outcome of one evaluation of a gate.
type finding struct {
	verdict gate.Verdict
	why     string
	idle    bool // there is no verdict only because too few turns have run
	final   bool // a failure needs no repetition
	holds   bool // the bake must not end yet
	entries paired.Findings
}

func (e *evaluation) result(ctx context.Context, i int, ro *ownership.Rollout, o *gate.Observation, silent string) gate.Opinion {
	f := e.examine(ctx, e.gates[i], ro, o, silent)
	e.found[i] = f

	if f.verdict != gate.Fail {
		e.failures[i] = 0
	} else {
		e.failures[i]++
		if !e.failed(i) {
			f.verdict, f.why = gate.NoData, fmt.Sprintf("%s (failure %d of %d)", f.why, e.failures[i], strikes)
		}
	}

	return gate.Opinion{Gate: gate.Display(e.gates[i].String()), Verdict: f.verdict, Why: f.why}
}

// failed reports whether the latest evaluation of a gate fails the rollout.
func (e *evaluation) failed(i int) bool {
	return e.failures[i] >= strikes || (e.failures[i] > 0 && e.found[i].final)
}

func (e *evaluation) examine(ctx context.Context, g gate.Gate, ro *ownership.Rollout, o *gate.Observation, silent string) (f finding) {
	switch name := gate.Display(g.String()); {
	case g.CountsCrashes():
		f.final = true

		f.verdict, f.why = g.JudgeCrashes(o)
		if f.verdict == gate.Pass && silent != "" {
			f.verdict, f.why = gate.NoData, name+": node "+silent+" is not responding"
		}
	case g.CountsTurns() && e.pairing.usable():
		f = e.pairing.judge(g, o)

		if former, _ := e.pairing.comparison.Totals(); f.idle && former >= gate.Enough {
			e.deferToLaterStage(&f)
		}
	case g.CountsTurns():
		f.why, f.idle = name+": no node of the old release has reported its runs", o.Idle()
	case g.CountsResources():
		f = e.judgeUsage(g)
	case g.Check() == "":
		f.why = "gate " + name + " needs a later version of Segue"
	case !ro.Judged():
		f.why = name + " is not checked while the rollout is " + ro.Phase.String()
	default:
		var err error
		f.verdict, f.why, err = e.prober.probe(ctx, g)
		if err != nil {
			f.why = fmt.Sprintf("%v: %s", err, name)
		} else if f.verdict == gate.NoData {
			e.deferToLaterStage(&f)
		}
	}

	return f
}
