package leader

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
)

func TestMissingCountsFromTheLastRun(t *testing.T) {
	t.Parallel()

	now, id := time.Unix(1000, 0), segue.NodeID{1}
	run := func(status gossip.Status, ago time.Duration) gossip.Member {
		return gossip.Member{Node: id, Status: status, Since: now.Add(-ago)}
	}

	for name, c := range map[string]struct {
		members []gossip.Member
		want    time.Duration
	}{
		"unknown":       {[]gossip.Member{{Status: gossip.StatusFailed, Since: now.Add(-time.Minute)}}, 0},
		"restarted":     {[]gossip.Member{run(gossip.StatusFailed, time.Minute), run(gossip.StatusAlive, time.Second)}, 0},
		"crashed twice": {[]gossip.Member{run(gossip.StatusFailed, time.Second), run(gossip.StatusFailed, time.Minute)}, time.Second},
	} {
		if got := missingFor(c.members, id, now); got != c.want {
			t.Errorf("%s: missing for %v, want %v", name, got, c.want)
		}
	}
}
