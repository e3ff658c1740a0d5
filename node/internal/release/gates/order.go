package gates

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// asOrdered returns a copy of a rollout with the actual wait after its current stage. Its percentages are those of the clients
// where a stage moves only them.
func asOrdered(t *ownership.Table, ro *ownership.Rollout) ownership.Rollout {
	c, o := *ro, notes.OrderOf(t, ro)
	if ro.Automatic() {
		c.StageTime = ro.Auto.StageTime
	}

	c.StageTime, c.Stages = o.Wait(ro.Stage, c.StageTime), make([]uint8, len(o.Stages))

	for i, s := range o.Stages {
		c.Stages[i] = s.Shards
		if s.Shards == o.Before(i).Shards {
			c.Stages[i] = s.Clients
		}
	}

	return c
}

// deferToLaterStage passes a gate without data if the stage moves only shards or only clients. Its data may come from the other.
func (e *evaluation) deferToLaterStage(f *finding) {
	if (e.stage.Shards == 0) != (e.stage.Clients == 0) {
		f.verdict, f.idle = gate.Pass, false
		f.why += "; left to a later stage"
	}
}

// delaysFix reports whether the old release is broken in a part that only a later stage replaces.
func (e *evaluation) delaysFix() bool {
	broken := e.pairing.comparison.Broken

	switch {
	case e.stage.Shards == 0 && e.stage.Clients > 0:
		return broken(paired.Handler)
	case e.stage.Clients == 0 && e.stage.Shards > 0:
		return !broken(paired.Handler) && (broken(paired.Route) || broken(paired.RPC) || broken(paired.Live))
	}

	return false
}

// detours follows the shards for which calls wait. The time that those calls take says nothing about their release.
type detours struct {
	needed int // shards at the last sample
	linger int // further samples that may include such calls
}

// delay reports whether the runs of the next sample may have waited for shards.
func (d *detours) delay(t *ownership.Table, ro *ownership.Rollout) bool {
	const samples = 2 // a call ends after its shard has arrived

	needed := notes.Needed.Of(ro.Revision).Read(t).Value
	underWay := slices.ContainsFunc(needed, func(id segue.ShardID) bool {
		return int(id) < len(t.Shards) && t.Members[t.Shards[id].Assigned].Release == ro.To && t.Shards[id].Hold.Reason == ""
	})

	d.linger = max(d.linger-1, 0)
	if underWay || len(needed) > d.needed {
		d.linger = samples
	}

	d.needed = len(needed)

	return d.linger > 0
}
