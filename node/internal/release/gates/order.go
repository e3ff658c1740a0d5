package gates

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// asOrdered returns a copy of a rollout with the actual wait after its current stage. Its percentages are those of the clients
// where a stage moves only them.
func asOrdered(t *ownership.Table, ro *ownership.Rollout) ownership.Rollout {
	c, o := *ro, notes.OrderOf(t, ro)
	if auto, automatic := rollout.AutomaticOf(ro); automatic {
		c.StageTime = auto.StageTime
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
