package protocol

import (
	"slices"

	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// noteResumption records the position from which an owner has loaded a shard, if the verdict is that it lacked nothing but later
// async writes. The position holds until the owner changes.
func (r *Replica) noteResumption(l *Loaded, v *coverage.Verdict) {
	r.disk.resumed = coverage.Position{}

	if l.Marker == MarkerComplete && v.Unlisted == "" && len(v.Missing) == 0 && !slices.ContainsFunc(v.Lost, coverage.BeyondAsync) {
		r.disk.resumed = l.Coverage.Position
	}
}

// Includes reports whether the owner has loaded its shard with every write up to a position, and has lost no process. A
// position of another epoch proves nothing, because the shard may have resumed without that epoch's last writes.
func (r *Replica) Includes(at coverage.Position) bool {
	for _, p := range r.index.vacant {
		if p.lost {
			return false
		}
	}

	own := r.disk.resumed

	return r.Opened() && !r.view.Lossy && at.Known() && own.Epoch == at.Epoch && !own.Behind(at)
}
