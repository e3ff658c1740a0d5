package local

import (
	"context"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// A new node meets its peers before it has replayed the log, in which one of them has left.
func TestReplayedLeaveKeepsALaterStart(t *testing.T) {
	t.Parallel()

	for start, want := range map[uint64]bool{1: false, 3: true} {
		peer, known := segue.NodeID{1}, false
		m := fsm.New(fsm.Hooks{})
		intros := newIntroductions(func(_ segue.NodeID, said map[string][]byte) { known = said != nil })
		intros.came(&transport.Intro{Node: peer, Start: start, Ext: map[string][]byte{}})

		for i, cmd := range []ownership.Command{
			ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1},
			ownership.Join{Node: peer, Start: 1, Name: "a", Release: "1", MaxLevel: ownership.MaxLevel},
			ownership.Leave{Node: peer, Inc: 2},
		} {
			entry, err := ownership.Encode(cmd, 1, 1)
			if err != nil {
				t.Fatal(err)
			}

			m.Apply(uint64(i+1), time.Time{}, entry)
		}

		ctx, cancel := context.WithCancel(t.Context())
		m.Deliver(ctx, func(u fsm.Update) {
			intros.follow(&u)
			cancel()
		})

		if known != want {
			t.Errorf("start %d is known after start 1 has left: %v, want %v", start, known, want)
		}
	}
}
