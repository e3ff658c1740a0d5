package timeline_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/timeline"
)

// A log applies commands as a node does.
type log struct {
	timeline.Timeline

	applied uint64
}

// with returns the log after commands of a leadership whose clock began at the given time.
func (l log) with(term uint64, began int64, indexes ...uint64) log {
	l.Timeline = slices.Clone(l.Timeline)

	for i, index := range indexes {
		l.Timeline = l.Add(timeline.Command{Index: index, Term: term, Stamp: began + int64(i), Previous: l.applied})
		l.applied = index
	}

	return l
}

// restored returns the log after the node has restored a snapshot at index. An index of 0 stands for a restart.
func (l log) restored(index uint64) log { return log{l.Timeline, index} }

func TestCompare(t *testing.T) {
	t.Parallel()

	base := log{}.with(2, 100, 3, 4, 5)
	longer, elected := base.with(2, 200, 6, 7), base.with(3, 300, 8, 9)

	forgetful := elected
	for term := range uint64(timeline.MaxSpans) {
		forgetful = forgetful.with(4+term, 400, 10+term)
	}

	for name, tt := range map[string]struct {
		a, b   log
		want   timeline.Relation
		common uint64
	}{
		"a new node":                       {log{}, base, timeline.Unknown, 0},
		"equal":                            {base, base, timeline.Agree, 5},
		"lagging":                          {base, longer, timeline.Agree, 5},
		"lagging by a term":                {base, elected, timeline.Agree, 5},
		"replayed":                         {elected.restored(0).with(2, 100, 3, 4), elected, timeline.Agree, 9},
		"joined by a snapshot":             {log{}.restored(8).with(3, 301, 9), elected, timeline.Agree, 9},
		"in the gap of a snapshot":         {longer, base.restored(20).with(3, 300, 21), timeline.Unknown, 5},
		"before the oldest span":           {longer, forgetful, timeline.Unknown, 0},
		"overwritten by an election":       {longer, elected, timeline.Diverged, 5},
		"longer than the other branch":     {longer.with(2, 200, 8, 9, 10), elected, timeline.Diverged, 5},
		"two leaders with one term":        {base.with(3, 301, 8, 9), elected, timeline.Diverged, 5},
		"overwritten without a timeline":   {longer.restored(5).with(3, 300, 8, 9), elected, timeline.Agree, 9},
		"contradicted while it is applied": {longer.with(2, 200, 8, 9).restored(5).with(3, 300, 8), elected, timeline.Agree, 8},
	} {
		for _, pair := range [][2]timeline.Timeline{{tt.a.Timeline, tt.b.Timeline}, {tt.b.Timeline, tt.a.Timeline}} {
			if got, common := timeline.Compare(pair[0], pair[1]), timeline.Common(pair[0], pair[1]); got != tt.want || common != tt.common {
				t.Errorf("%s: %v relate as %d up to %d, want %d up to %d", name, pair, got, common, tt.want, tt.common)
			}
		}
	}

	if got := len(forgetful.Timeline); got != timeline.MaxSpans {
		t.Errorf("a long timeline has %d spans, want %d", got, timeline.MaxSpans)
	}
}
