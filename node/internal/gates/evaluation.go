package gates

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/rollout"
	"github.com/segue-cluster/segue/cluster/rollout/gate"
)

// strikes is the number of consecutive failures after which a gate fails the rollout. The crashes gate fails it at
// once.
const strikes = 3

// An evaluation combines the gates of one rollout into a verdict.
type evaluation struct {
	prober   *prober
	gates    []gate.Gate // those of the rollout, then the implicit crashes gate
	failures []int       // consecutive failures, by gate
	idle     []bool      // by gate: it has no verdict only because too few turns have run
	pairing  *pairing    // compares the releases shard by shard; nil without an errors or latency gate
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
	e.idle = make([]bool, len(e.gates))

	return e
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
		j.Idle = j.Idle && (each[i].Verdict == gate.Pass || (e.idle[i] && e.failures[i] == 0))
	}

	// The implicit gate is listed only when it has something to report.
	if n := len(ro.Gates); len(each) > n && each[n].Verdict == gate.Pass && o.NewCrashes == 0 {
		j.Each = each[:n]
	}

	return j
}

func (e *evaluation) result(ctx context.Context, i int, ro *ownership.Rollout, o *gate.Observation, silent string) gate.Opinion {
	g := e.gates[i]
	r := gate.Opinion{Gate: gate.Display(g.String())}

	switch {
	case g.CountsCrashes():
		r.Verdict, r.Why = g.Evaluate(o)
		if r.Verdict == gate.Pass && silent != "" {
			r.Verdict, r.Why = gate.NoData, r.Gate+": node "+silent+" is not responding"
		}

		return r
	case g.CountsTurns() && e.pairing.usable():
		r.Verdict, r.Why, e.idle[i] = e.pairing.judge(g, o)
	case g.CountsTurns():
		r.Verdict, r.Why = g.Evaluate(o)
		e.idle[i] = o.Idle()
	case g.Check() == "":
		r.Why = "gate " + r.Gate + " needs a later version of Segue"
	case !rollout.Judged(ro):
		r.Why = r.Gate + " is not checked while the rollout is " + ro.Phase.String()
	default:
		var err error
		r.Verdict, r.Why, err = e.prober.probe(ctx, g)
		if err != nil {
			r.Why = fmt.Sprintf("%v: %s", err, r.Gate)
		}
	}

	if r.Verdict != gate.Fail {
		e.failures[i] = 0
	} else {
		e.failures[i]++
		if e.failures[i] < strikes {
			r.Verdict, r.Why = gate.NoData, fmt.Sprintf("%s (failure %d of %d)", r.Why, e.failures[i], strikes)
		}
	}

	return r
}
