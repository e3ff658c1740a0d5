package rollout

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// chosen holds the shards that the current stage moves before any other.
type chosen struct {
	shards    []segue.ShardID
	exclusive bool // the stage moves only these shards
}

func chosenFor(t *ownership.Table, ro *ownership.Rollout) chosen {
	if notes.OrderOf(t, ro).Before(ro.Stage).Shards > 0 {
		return chosen{}
	}

	note := notes.FirstStage.Of(ro.Revision).Read(t).Value
	if note.Request != ro.Request {
		return chosen{}
	}

	return chosen{shards: note.Shards, exclusive: len(note.Canary) > 0 && len(ro.Stages) > 1}
}

// among returns the candidates that may be assigned now.
func (c chosen) among(candidates []segue.ShardID) []segue.ShardID {
	first := slices.DeleteFunc(slices.Clone(candidates), func(id segue.ShardID) bool { return !slices.Contains(c.shards, id) })
	if len(first) > 0 || c.exclusive {
		return first
	}

	return candidates
}

// missing counts the chosen shards that the rollout has not assigned yet.
func (c chosen) missing(t *ownership.Table, ro *ownership.Rollout) int {
	p := plan{t: t, ro: ro}

	return len(c.among(slices.Concat(p.with(ro.To, free), p.with(ro.To, leaving), p.with(ro.To, busy))))
}
