package local

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A PhaseClock measures how long a rollout phase has lasted, such as a bake or the pause after a stage. The table
// records the last change in the cluster's time. Comparing that with a clock that is wrong or jumps could end a
// bake and its mirrors, or begin the next stage, too early. Instead every node, since it may lead later, measures
// from when it applied the change.
type PhaseClock struct {
	revision segue.Revision
	changed  int64 // time of the rollout's last change, according to the table
	wall     int64 // time of the entry from which this node measures, in Unix milliseconds
	steady   int64 // when this node applied that entry, by the monotonic Config.Clock
	replayed bool  // the entry is this node's Join, so wall comes from the clock of the leader that wrote it
}

// follow restarts the measurement if a log entry changed the rollout or, if joins is set, is this node's Join. The
// leader wrote the entry at the time at, in Unix milliseconds. A joining node replays old changes long after they
// happened, so it takes their age from the time of its Join entry instead.
func (p *PhaseClock) follow(t *ownership.Table, joins bool, at, steady int64) {
	var ro ownership.Rollout
	if k := len(t.Rollouts); k > 0 {
		ro = t.Rollouts[k-1]
	}

	if !joins && p.revision == ro.Revision && p.changed == ro.Updated {
		return
	}

	if !joins {
		at = ro.Updated
	}

	*p = PhaseClock{revision: ro.Revision, changed: ro.Updated, wall: max(at, ro.Updated), steady: steady, replayed: joins}
}

// Now returns the recorded entry's time plus the time since it was applied, in Unix milliseconds. The age of a replayed
// change is limited by the cluster's time, because the leader's wall clock may have been ahead.
func (p *PhaseClock) Now(steady int64, clusterTime time.Time) int64 {
	passed := (steady - p.steady) / int64(time.Millisecond)
	if p.replayed {
		return min(p.wall+passed, max(clusterTime.UnixMilli(), p.changed+passed))
	}

	return p.wall + passed
}
