package local

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// A node follows the next generation only if the recovered log covers every entry that it has applied.
func TestFollows(t *testing.T) {
	t.Parallel()

	table := func(generation uint64, base ownership.Base) *ownership.Table {
		n := ownership.New()
		n.Apply(1, ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: generation, Shards: 1, Hash: ownership.ShardHash})
		n.Base = base

		return n
	}

	for _, tt := range []struct {
		name    string
		t, next *ownership.Table
		applied consensus.Position
		refused bool
	}{
		{"a start", ownership.New(), table(2, ownership.Base{Term: 2, Index: 9}), consensus.Position{}, false},
		{"the same generation", table(1, ownership.Base{}), table(1, ownership.Base{}), consensus.Position{Term: 5, Index: 50}, false},
		{"all is known", table(1, ownership.Base{}), table(2, ownership.Base{Term: 2, Index: 9}), consensus.Position{Term: 2, Index: 9}, false},
		{"an entry is missing", table(1, ownership.Base{}), table(2, ownership.Base{Term: 2, Index: 9}), consensus.Position{Term: 2, Index: 10}, true},
		{"a term is missing", table(1, ownership.Base{}), table(2, ownership.Base{Term: 2, Index: 9}), consensus.Position{Term: 3, Index: 8}, true},
		{"a generation is missing", table(1, ownership.Base{}), table(3, ownership.Base{Term: 9, Index: 99}), consensus.Position{Term: 2, Index: 9}, true},
	} {
		err := follows(tt.t, tt.next, tt.applied)
		if refused := errors.Is(err, segue.ErrFenced); refused != tt.refused || (err != nil && !refused) {
			t.Errorf("%s: %v, want refused %v", tt.name, err, tt.refused)
		}
	}
}

// A node that a recovery fenced is refused. Other members of the former generation are accepted, so that they can
// follow.
func TestOlderPeers(t *testing.T) {
	t.Parallel()

	member, lost := segue.NodeID{1}, segue.NodeID{2}
	n := &Node{cfg: &Config{Logger: slog.New(slog.DiscardHandler)}, Machine: fsm.New(fsm.Hooks{})}
	table := n.Machine.Table()
	table.Apply(1, ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash})

	for i, id := range []segue.NodeID{member, lost} {
		table.Apply(uint64(i+2), ownership.Join{Node: id, Start: 1, Name: id.String(), Release: "1", MaxLevel: 1})
	}

	table.Refound(5, ownership.Base{Term: 1, Index: 4}, []segue.NodeID{lost})

	for _, tt := range []struct {
		peer    transport.Intro
		refused bool
	}{
		{transport.Intro{Node: member, Generation: 1}, false},
		{transport.Intro{Node: lost, Generation: 1}, true},
		{transport.Intro{Node: segue.NodeID{3}, Generation: 1}, true}, // forgotten meanwhile
		{transport.Intro{Node: segue.NodeID{3}}, false},               // new
		{transport.Intro{Node: lost, Generation: 2}, false},
		{transport.Intro{Node: lost, Generation: 3}, false},
	} {
		if err := n.checkGeneration(&tt.peer); errors.Is(err, segue.ErrFenced) != tt.refused {
			t.Errorf("node %s of generation %d: %v, want refused %v", tt.peer.Node, tt.peer.Generation, err, tt.refused)
		}
	}
}
