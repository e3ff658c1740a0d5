package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestLossDoesNotHideAnUnsettledShard(t *testing.T) {
	t.Parallel()

	owner, table := apitest.Node(1), ownership.New()
	table.Members[owner] = ownership.Member{Inc: 1, Hosting: true}
	table.Shards = []ownership.Shard{
		{Lost: 1, Owner: owner, OwnerInc: 1},
		{Lost: 1, Owner: owner, OwnerInc: 1, Assigned: apitest.Node(2)},
		{Lost: 1},
	}

	var s admin.Status

	countShards(&s, table)

	if want := (admin.ShardCounts{Total: 3, Lost: 3, LostUnsettled: 2}); s.Shards != want {
		t.Errorf("counts %+v, want %+v", s.Shards, want)
	}
}

// A node without a leader reports missing voters only if there is no quorum.
func TestLeaderless(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		healthy, voters int
		want            string
	}{
		{1, 3, "no leader: gossip last saw 1 of 3 voters, 2 are needed"},
		{2, 3, "or this node is partitioned"},
		{5, 5, "or this node is partitioned"},
		{0, 1, "1 are needed"},
	} {
		s := admin.Status{Voters: tt.voters, VotersHealthy: tt.healthy}

		word, reasons := healthOf(&s, nil, true)
		if word != admin.Unavailable || !strings.Contains(reasons[0], tt.want) {
			t.Errorf("%d of %d voters: %s, %q; want %s, %q", tt.healthy, tt.voters, word, reasons, admin.Unavailable, tt.want)
		}
	}
}

// A restarted node advises starting the other voters only if there is no quorum.
func TestHeadless(t *testing.T) {
	t.Parallel()

	for healthy, want := range []string{1: "1 of 3 voters, 2 are needed; restart the others", 2: "is not receiving the Raft log"} {
		if got := headless(&admin.Status{Voters: 3, VotersHealthy: healthy}); !strings.Contains(got, want) {
			t.Errorf("%d of 3 voters: %q, want %q", healthy, got, want)
		}
	}
}

// Each reason comes with the command that shows more.
func TestReasonsHaveCommands(t *testing.T) {
	t.Parallel()

	s := admin.Status{
		Voters: 3, VotersHealthy: 2, Unmirrored: 1, Unread: 1,
		Shards: admin.ShardCounts{Unowned: 1, Waiting: 1, Lost: 1, Unmirrored: 1, Stuck: 1},
	}

	_, reasons := healthOf(&s, nil, true)
	if len(reasons) != 9 || len(s.Next) != len(reasons) || slices.Contains(s.Next, "") {
		t.Errorf("the reasons %q have the commands %q, want 9 of both", reasons, s.Next)
	}
}
