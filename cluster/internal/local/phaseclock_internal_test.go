package local

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A bake lasts as long as it should, whatever the wall clocks of the leaders do, also if
// another node leads in the middle of it.
func TestPhasesLastWhenClocksJump(t *testing.T) {
	t.Parallel()

	const (
		second = int64(time.Second / time.Millisecond)
		hour   = 3600 * second
		start  = 1_000_000 * second
	)

	steady, index := int64(0), uint64(0) // the first in seconds
	n := &Node{ID: segue.NodeID{1}, Start: 7, cfg: &Config{Clock: func() int64 { return steady * int64(time.Second) }}}
	n.Machine = fsm.New(fsm.Hooks{Fatal: func(err error) { t.Error(err) }, Applied: n.onApplied})

	apply := func(at int64, cmd ownership.Command) {
		t.Helper()

		b, err := ownership.Encode(cmd, 1, 1)
		if err != nil {
			t.Fatal(err)
		}

		index++
		if a, ok := n.Machine.Apply(index, time.UnixMilli(at), b).(fsm.Outcome); !ok || a.Err != nil || a.Result.Err() != nil {
			t.Fatalf("%+v: %+v", cmd, a)
		}
	}
	join := func(at int64, node byte, start uint64, release string) {
		t.Helper()
		apply(at, ownership.Join{
			Node: segue.NodeID{node}, Start: start, Name: release, Release: release, MaxLevel: ownership.MaxLevel, Hosting: true,
		})
	}
	lasted := func(what string, want int64) {
		t.Helper()

		clusterTime := time.UnixMilli(start + (5+steady)*second)
		if got := n.Phase.Now(n.cfg.Clock(), clusterTime) - n.Machine.Table().Rollouts[0].Updated; got != want {
			t.Errorf("%s: the phase has lasted %d ms, want %d", what, got, want)
		}
	}

	apply(start, ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1})
	join(start, 2, 1, "1.0.0")
	join(start, 3, 1, "1.0.1")
	apply(start, ownership.Place{Shards: []segue.ShardID{0}, Node: segue.NodeID{2}, Inc: 2})
	apply(start, ownership.RolloutStart{Request: "x", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}, At: start, Bake: 600 * second})

	join(start+5*second, 1, 7, "1.0.2")
	lasted("this node has joined", 5*second)

	steady++
	lasted("a second later", 6*second)

	join(start+hour, 4, 1, "1.0.3")
	lasted("a leader writes whose clock is early", 6*second)
	join(start-hour, 5, 1, "1.0.4")
	lasted("a leader writes whose clock is late", 6*second)

	apply(start+hour, ownership.RolloutAdvance{
		Revision: 1, FromPhase: ownership.Progressing, Phase: ownership.Aborting, At: start + 6*second,
	})
	lasted("the next phase, by another clock", 0)

	steady += 2
	lasted("two seconds later", 2*second)

	n.Start = 9
	join(start-hour, 1, 9, "1.0.2")
	lasted("this node has started again, and the leader's clock is late", 0)

	n.Start = 11
	join(start+hour, 1, 11, "1.0.2")
	lasted("this node has started again, and the leader's clock is ahead", 2*second)
}
