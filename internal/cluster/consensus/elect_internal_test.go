package consensus

import (
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestListingVotersKeepsTheConfiguration(t *testing.T) {
	servers := []raft.Server{{Suffrage: raft.Voter, ID: "a", Address: "a"}, {Suffrage: raft.Nonvoter, ID: "b", Address: "b"}}
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	_, transport := raft.NewInmemTransport("a")

	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "a", io.Discard

	if err := raft.BootstrapCluster(config, store, store, snapshots, transport, raft.Configuration{Servers: servers}); err != nil {
		t.Fatal(err)
	}

	node, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { node.Shutdown().Error() })

	for range 2 {
		if got := votersOf(node); !slices.Equal(got, servers[:1]) {
			t.Errorf("voters = %v, want only a", got)
		}
	}
}
