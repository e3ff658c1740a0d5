package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A resumption is the position from which an owner has loaded a shard that lacked nothing but later async writes.
type resumption struct {
	epoch segue.Epoch // of the load
	from  coverage.Position
}

// noteResumption records the position of a load, given its verdict.
func (r *Replica) noteResumption(l *Loaded, v *coverage.Verdict) {
	r.disk.resumed = resumption{}

	if l.Marker == MarkerComplete && v.Unlisted == "" && len(v.Missing) == 0 && !slices.ContainsFunc(v.Lost, coverage.BeyondAsync) {
		r.disk.resumed = resumption{r.view.Epoch, l.Coverage.Position}
	}
}

// Includes reports whether the owner has loaded its shard with every write up to a position, and has lost no process. A
// position of another epoch proves nothing, because the shard may have resumed without that epoch's last writes.
func Includes(r *Replica, at coverage.Position) bool {
	for _, p := range r.index.vacant {
		if p.lost {
			return false
		}
	}

	own := r.disk.resumed

	return Opened(r) && !r.view.Lossy && own.epoch == r.view.Epoch && at.Known() && own.from.Epoch == at.Epoch && !own.from.Behind(at)
}
