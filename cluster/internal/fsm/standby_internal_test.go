package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestSwitching(t *testing.T) {
	t.Parallel()

	// A node's number is also its start token and its incarnation. The owner leads, and so proposes every entry.
	const owner, mirror, standby = 2, 3, 4

	type log = []ownership.Command

	pair := func(session segue.SessionID, to byte, epoch segue.Epoch) ownership.Open {
		return ownership.Open{
			Session: session, From: segue.NodeID{owner}, FromInc: owner, To: segue.NodeID{to}, ToInc: segue.Incarnation(to),
			Pair: true, Shards: []ownership.ShardEpoch{{Epoch: epoch}},
		}
	}
	assign := ownership.AssignMirror{Moves: []ownership.Move{{To: segue.NodeID{standby}}}}
	end := ownership.OutOfSync{Session: 1, Shards: []segue.ShardID{0}}

	assigned := log{ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1}}
	for _, n := range []segue.NodeID{{owner}, {mirror}, {standby}} {
		assigned = append(assigned, ownership.Join{Node: n, Start: uint64(n[0]), Name: n.String(), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	}

	assigned = append(assigned, ownership.SetLevel{Level: ownership.LevelSuspend},
		ownership.Place{Shards: []segue.ShardID{0}, Node: segue.NodeID{owner}, Inc: owner},
		pair(1, mirror, 6), ownership.Commit{Session: 1, Shards: []ownership.Tally{{}}}, assign)

	for name, c := range map[string]struct {
		log  log
		want bool
	}{
		"the mirror ends without a standby": {log{end}, false},
		"an ordinary pairing follows":       {log{end, pair(2, standby, 8)}, false},
		"the mirror ends for a standby":     {log{assign, end}, true},
		"its pairing is open":               {log{assign, end, pair(2, standby, 8)}, true},
		"its pairing is refused":            {log{assign, end, pair(2, standby, 7)}, false},
		"its pairing commits":               {log{assign, end, pair(2, standby, 8), ownership.Commit{Session: 2, Shards: []ownership.Tally{{}}}}, false},
		"the standby dies":                  {log{assign, end, ownership.Fence{Node: segue.NodeID{standby}, Inc: standby}}, false},
	} {
		m := New(Hooks{})

		for i, cmd := range slices.Concat(assigned, c.log) {
			entry, err := ownership.Encode(cmd, owner, uint64(i))
			if err != nil {
				t.Fatal(err)
			}

			m.Apply(uint64(i+1), time.Time{}, entry)
		}

		if got := m.Switching(0); got != c.want {
			t.Errorf("%s: Switching() = %v, want %v", name, got, c.want)
		}
	}
}
