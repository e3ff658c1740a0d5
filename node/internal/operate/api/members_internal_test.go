package api

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// trouble returns the leader's view of a cluster that has one example of each node fault.
func trouble(now time.Time) *membership.View {
	t := ownership.New()
	t.Apply(1, ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 12, Hash: ownership.ShardHash, Expect: 3})

	v := &membership.View{
		Now: now, Table: t, Troubles: map[segue.NodeName]int{}, Voters: map[segue.NodeID]bool{},
		Leases: map[segue.NodeID]membership.Lease{}, FenceAfter: 30 * time.Second,
	}

	day := 24 * time.Hour

	for i, n := range []struct {
		host, release string
		shards        int
		status        gossip.Status
		since, silent time.Duration
		change        func(id segue.NodeID, name segue.NodeName)
	}{
		{"10.0.3.11:7946", "1.0.0", 3, gossip.StatusAlive, 6 * day, 100 * time.Millisecond, func(id segue.NodeID, _ segue.NodeName) { v.Leader = id }},
		{"10.0.3.12:7946", "1.0.0", 3, gossip.StatusFailed, 12 * time.Second, 18 * time.Second, nil}, // a partition
		{"10.0.3.13:7946", "1.0.0", 3, gossip.StatusAlive, 6 * day, 6 * time.Second, nil},            // paused
		{"10.0.3.21:7946", "1.0.1", 3, gossip.StatusAlive, time.Hour, 300 * time.Millisecond, nil},
		{"10.0.3.22:7946", "1.0.1", 0, gossip.StatusAlive, 40 * time.Second, 200 * time.Millisecond, func(_ segue.NodeID, name segue.NodeName) {
			v.Troubles[name] = 4
		}},
		{"10.0.3.23:7946", "1.0.1", 0, gossip.StatusFailed, 9 * time.Second, 400 * time.Millisecond, nil}, // its UDP is blocked
		{"10.0.3.24:7946", "1.0.1", 0, gossip.StatusAlive, 3 * time.Second, 0, func(id segue.NodeID, _ segue.NodeName) { // back from the dead
			t.Apply(100, ownership.Fence{Node: id, Inc: t.Members[id].Inc, Reason: "silent"})
			delete(v.Leases, id)
			delete(v.Voters, id)
		}},
		{"10.0.3.31:7946", "1.2.0", 0, gossip.StatusAlive, 3 * time.Minute, 100 * time.Millisecond, nil}, // a third release
		{"10.0.3.21:7946", "1.0.1", -1, gossip.StatusAlive, 2 * time.Second, 0, nil},                     // a duplicate name
	} {
		id, name := apitest.Node(i), segue.NodeName{App: "shop", Release: n.release, Host: n.host}
		addr := netip.MustParseAddrPort(n.host)

		if n.shards < 0 {
			addr = netip.MustParseAddrPort("10.0.3.25:7946")
		}

		v.Gossip = append(v.Gossip, gossip.Member{
			Name: name, Start: uint64(2*i + 1), Node: id, Release: n.release, GossipAddr: addr, Status: n.status, Since: now.Add(-n.since),
		})

		if n.shards < 0 {
			continue // it is no member
		}

		index := uint64(10 + i)
		t.Apply(index, ownership.Join{
			Node: id, Start: uint64(2*i + 1), Name: name.String(), Release: n.release, MaxLevel: 1, Hosting: true,
			Addrs: ownership.Addrs{Gossip: addr.String()},
		})

		for s := range n.shards {
			t.Apply(50, ownership.Place{Shards: []segue.ShardID{segue.ShardID(3*i + s)}, Node: id, Inc: segue.Incarnation(index)})
		}

		v.Voters[id] = i < 3
		v.Leases[id] = membership.Lease{Runs: n.silent < 5*time.Second, Silent: n.silent}

		if n.change != nil {
			n.change(id, name)
		}
	}

	return v
}

// The API's output for a troubled cluster matches the fixture of the CLI's tests.
func TestMembersInTrouble(t *testing.T) {
	t.Parallel()

	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

	got, err := json.MarshalIndent(membersOf(membership.List(trouble(now)), map[segue.NodeID]uint64{apitest.Node(0): 15402}), "", "  ")
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(string(bytes.TrimSpace(apitest.TroubleJSON())), string(got)); diff != "" {
		t.Errorf("apitest/trouble.json differs (-want +got):\n%s\nIt should be:\n%s", diff, got)
	}
}
