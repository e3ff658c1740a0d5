package ownership_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The level stays within what the last rollout's source release supports, even if none of its nodes is left, so
// that an undo remains possible.
func TestLevelKeepsTheWayBack(t *testing.T) {
	t.Parallel()

	f := formed(t, 1) // a, b and c know level 1
	first := f.table.Members[a]

	join := func(n segue.NodeID) {
		f.want(ownership.Done, ownership.Join{
			Node: n, Start: 90, Name: fmt.Sprint(n), Release: "1.0.1", MaxLevel: ownership.MaxLevel, Hosting: true,
		})
	}

	roll := func(request, from, to string) {
		r := f.want(ownership.Done, ownership.RolloutStart{Request: request, From: from, To: to, Stages: []uint8{100}})
		f.want(ownership.Done, ownership.RolloutAdvance{Revision: r.Revision, FromPhase: ownership.Progressing, Phase: ownership.Completed})
	}

	later := segue.NodeID{9}
	join(later)
	roll("one", "1.0.0", "1.0.1")

	for _, n := range []segue.NodeID{a, b, c} {
		f.want(ownership.Done, ownership.Leave{Node: n, Inc: f.inc(n)})
	}

	f.want(ownership.RefusedLevel, ownership.SetLevel{Level: ownership.MaxLevel})

	if got, want := f.table.Behind(ownership.MaxLevel), "release 1.0.0, to which the last rollout can be undone,"; got != want {
		t.Errorf("Behind = %q, want %q", got, want)
	}

	others := f.table.Clone() // the same, but for the release
	m := others.Members[later]
	m.Release = "1.0.5"
	others.Members[later] = m

	if got := others.Behind(ownership.MaxLevel); got != "" {
		t.Errorf("Behind = %q, want nobody: the release of the last rollout is gone as well", got)
	}

	f.want(ownership.Done, ownership.Join{Node: a, Start: 91, Name: first.Name, Release: first.Release, MaxLevel: 1, Hosting: true})
	f.want(ownership.Done, ownership.Leave{Node: a, Inc: f.inc(a)})

	roll("two", "1.0.1", "1.0.2")
	f.want(ownership.Done, ownership.SetLevel{Level: ownership.MaxLevel})
	f.want(ownership.RefusedLevel, ownership.Join{Node: a, Start: 92, Name: first.Name, Release: first.Release, MaxLevel: 1, Hosting: true})
}

// Below LevelStageTime, stage times are refused, and the outdated nodes are named.
func TestLevelOfStageTimes(t *testing.T) {
	t.Parallel()

	f := formed(t, 1)
	start := ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{5, 100}, StageTime: ownership.StageHold}
	resume := ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Paused, Phase: ownership.Progressing, Stage: 1, Request: "once"}

	f.want(ownership.RefusedLevel, start)

	var names []string
	for _, n := range []segue.NodeID{a, b, c} {
		names = append(names, f.table.Members[n].Name)
	}

	if got, want := f.table.Behind(ownership.LevelStageTime), "each of the nodes "+strings.Join(names, ", "); got != want {
		t.Errorf("Behind = %q, want %q", got, want)
	}

	start.StageTime = 0
	f.want(ownership.Done, start)
	f.want(ownership.Done, ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Progressing, Phase: ownership.Paused})
	f.want(ownership.RefusedLevel, resume)

	resume.Request = ""
	f.want(ownership.Done, resume)
}

// Below LevelGates, gates are refused.
func TestLevelOfGates(t *testing.T) {
	t.Parallel()

	f := formed(t, 1)
	start := ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}, Gates: []string{"errors"}}

	f.want(ownership.RefusedLevel, start)

	start.Gates = make([]string, ownership.MaxGates+1)
	f.want(ownership.RefusedArgument, start)
}
