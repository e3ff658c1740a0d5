package rollout

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// NoDataTimeout is how long a rollout waits beyond its stage time for gates that have no data, in milliseconds. It
// then pauses.
const NoDataTimeout = 60_000

// A Judgement is the combined result of a rollout's gates.
type Judgement struct {
	Revision segue.Revision
	Verdict  gate.Verdict
	Why      string
	Each     []gate.Opinion // for display
	// Idle is set if the verdict is NoData only because a release has run too few turns.
	Idle bool
	// Fixes is set if no gate objects, the old release fails most calls, and the new one clearly does not.
	// Stages then end without waiting for their time.
	Fixes bool
	// Holds is set while a gate awaits the data to judge failures, or after the loss of the evaluating node.
	// The bake then continues beyond its time.
	Holds bool
	// Recent is set if the leader has led for less than [NoDataTimeout]. The wait may have passed while the cluster was down.
	Recent bool
}

// Judge returns the commands that follow from the active rollout's gate results. If a gate
// fails, the rollout rolls back, even while baking; a manual one only if the source release has a
// node. After a wait between stages, it continues if all gates pass, and pauses for an
// operator if they have no data. The time is in Unix milliseconds.
func Judge(t *ownership.Table, j Judgement, at int64) []ownership.Command {
	ro, ok := t.Active()
	if !ok || len(ro.Gates) == 0 {
		return nil
	}

	if j.Revision != ro.Revision {
		j = Judgement{Why: "the gates have not been evaluated yet", Recent: j.Recent}
	}

	urgent := j.Fixes && !ro.Automatic() // the target's nodes advance an automatic rollout

	switch {
	case j.Verdict == gate.Fail && ro.Judged() && (ro.Automatic() || hosted(t, ro.From)):
		return advance(ro, ownership.RollingBack, ro.Stage, j.Why, at)
	case ro.Phase != ownership.Gating || (at-ro.Updated < stageTime(t, ro) && !urgent):
		return nil
	}

	share, missing := progress(t, ro)

	switch {
	case missing > 0 || share.Moving > 0:
	case j.Verdict == gate.Pass, urgent, ro.StageTime == ownership.StageHold: // the operator has resumed every stage that was held
		return advance(ro, ownership.Progressing, ro.Stage+1, "", at)
	case at-ro.Updated >= stageTime(t, ro)+NoDataTimeout && !j.Recent:
		return advance(ro, ownership.Paused, ro.Stage, j.Why, at)
	}

	return nil
}
