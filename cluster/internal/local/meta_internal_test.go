package local

import (
	"fmt"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A restarted node tries the live members first, however many others were fenced.
func TestKnownAddrs(t *testing.T) {
	t.Parallel()

	n := &Node{ID: segue.NodeID{1}, Machine: fsm.New(fsm.Hooks{}), Remembered: ownership.New()}
	table := n.Machine.Table()
	table.Apply(1, ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash})

	for i := range byte(100) {
		id := segue.NodeID{i + 1}
		table.Apply(uint64(i+2), ownership.Join{
			Node: id, Start: 1, Name: id.String(), Release: "1", MaxLevel: 1, Addrs: ownership.Addrs{Gossip: fmt.Sprint(i + 1)},
		})

		if i > 1 {
			table.Apply(uint64(i+102), ownership.Fence{Node: id, Inc: table.Members[id].Inc})
		}
	}

	tried := map[string]bool{}

	for range 1000 {
		addrs := n.knownAddrs()
		if !slices.Contains(addrs, "2") || slices.Contains(addrs, "1") || len(addrs) != 1+maxGone {
			t.Fatalf("knownAddrs() = %v, want the other member and %d that were given up", addrs, maxGone)
		}

		for _, a := range addrs {
			tried[a] = true
		}
	}

	if len(tried) != 99 {
		t.Errorf("%d addresses were tried in the end, want all 99", len(tried))
	}
}

// Gossip's first round may fall into the replay of the log. It must not miss a member, because the node joins right after it.
func TestKnownAddrsDuringAReplay(t *testing.T) {
	t.Parallel()

	n := &Node{ID: segue.NodeID{1}, Machine: fsm.New(fsm.Hooks{}), Remembered: ownership.New()}
	genesis := ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash}

	n.Machine.Table().Apply(1, genesis)
	n.Remembered.Apply(1, genesis)
	n.Remembered.Apply(2, ownership.Join{
		Node: segue.NodeID{2}, Start: 1, Name: "other", Release: "1", MaxLevel: 1, Addrs: ownership.Addrs{Gossip: "2"},
	})

	if addrs := n.knownAddrs(); !slices.Equal(addrs, []string{"2"}) {
		t.Errorf("knownAddrs() = %v, want the member that the data directory names", addrs)
	}
}
