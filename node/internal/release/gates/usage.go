package gates

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// sampleUsage feeds a round of readings to the resources gate. It skips a round in which a member did not respond,
// because its sums would be incomplete.
func (e *evaluation) sampleUsage(ro *ownership.Rollout, members []member, readings []*TurnsResponse, at time.Duration) {
	s := resources.Sample{At: at, Stage: stageOf(ro)}
	sides := map[string]*[]*resources.Reading{ro.From: &s.Old, ro.To: &s.New}

	for i, m := range members {
		side := sides[m.Release]
		if side == nil {
			continue
		}

		if readings[i] == nil {
			return
		}

		*side = append(*side, readings[i].Usage)
		s.Stage.ID += fmt.Sprint(" ", m.Inc)
	}

	e.usage.Add(s)
}

func stageOf(ro *ownership.Rollout) resources.Stage {
	s := resources.Stage{ID: fmt.Sprint(ro.Updated), Last: ro.Bake == 0 && ro.Stage+2 >= len(ro.Stages)}

	switch {
	case ro.Phase == ownership.Baking:
		s.Length, s.Last = time.Duration(ro.Bake)*time.Millisecond, true
	case ro.Phase == ownership.Paused:
		s.Length = -1
	case ro.Phase != ownership.Gating:
		s.Moving = true
	default:
		s.Length = time.Duration(ro.StageTime) * time.Millisecond
	}

	return s
}

// judgeUsage evaluates a resources gate. The gate never delays a stage: without enough data it passes, and its reason names
// the checks that were left out.
func (e *evaluation) judgeUsage(g gate.Gate) finding {
	if e.pairing.usable() {
		e.usage.Repaired = e.pairing.comparison.Repaired()
	}

	failed, why := e.usage.Judge(g.SpareHeap())

	f := finding{verdict: gate.Pass, why: g.String() + ": " + why, final: true} // a failure has already lasted a whole window
	if failed {
		f.verdict = gate.Fail
	}

	return f
}
