package cluster_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// sickWhile returns cfg for a node that is sick while a flag is set.
func sickWhile(cfg cluster.Config, sick *atomic.Bool, reason string) cluster.Config {
	cfg.Profile = func() (p ownership.Profile) {
		if sick.Load() {
			p.Sick = reason
		}

		return p
	}

	return cfg
}

// commitSession records a handoff or a pairing of shard 0 in the log.
func (r *running) commitSession(t *testing.T, session segue.SessionID, from, to *running, pair bool) {
	t.Helper()

	r.propose(t, ownership.Open{
		Session: session, From: from.ID(), FromInc: from.Inc(), To: to.ID(), ToInc: to.Inc(), Pair: pair,
		Shards: []ownership.ShardEpoch{{Epoch: r.shards()[0].Epoch}},
	})
	r.propose(t, ownership.Commit{Session: session, Shards: []ownership.Tally{{}}})
}

const lapseReason = "its store fails"

// startLapse returns three voters with their switches for sickness: the leader, an owner that lets its lease lapse, and its mirror.
func startLapse(t *testing.T, length time.Duration) ([]*running, *[3]atomic.Bool) {
	t.Helper()

	var sick [3]atomic.Bool

	cfg := cluster.Config{Keys: keys(t), Voters: 3, Shards: 1, Lease: length, FenceAfter: 30 * length}
	cfg.Mirrored = func() []segue.ShardID { return []segue.ShardID{0} }
	nodes := simulated(t).voters(t,
		sickWhile(cfg, &sick[0], lapseReason), sickWhile(cfg, &sick[1], lapseReason), sickWhile(cfg, &sick[2], lapseReason))
	leader := nodes[0]
	owner, mirror := nodes[1], nodes[2]

	poll(t, "the shard has an owner", func() bool { return leader.shards()[0].Owner == leader.ID() })
	leader.propose(t, ownership.SetLevel{Level: ownership.LevelSuspend})
	leader.commitSession(t, 1, leader, owner, false)
	leader.propose(t, ownership.AssignMirror{Moves: []ownership.Move{{To: mirror.ID()}}})
	leader.commitSession(t, 2, owner, mirror, true)

	sick[1].Store(true)
	poll(t, "the owner lets its lease lapse", owner.Lapsing)

	return nodes, &sick
}

func TestLapsingNodeTellsANewLeaderThatItIsSick(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		nodes, sick := startLapse(t, lease)
		owner, mirror := nodes[1], nodes[2]

		sick[1].Store(false) // without a lease, a node may not notice its fault

		sick[0].Store(true)
		poll(t, "the healthy node leads", func() bool { return mirror.Status().Leader == mirror.ID() })
		poll(t, "the new leader knows that the owner is sick", func() bool { return at(mirror, owner.ID()).Profile.Sick != "" })

		if !owner.Lapsing() {
			t.Error("the owner has ended its lapse")
		}
	})
}

// A new leader counts silence from its election, so a lapse that began long before would end too early.
func TestLapseOutlastsTheLeaseUnderANewLeader(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		nodes, sick := startLapse(t, cluster.DefaultLease)
		mirror := nodes[2]

		time.Sleep(3300 * time.Millisecond) // simulated: more than the lapse's margin, and less than the rest of the lease
		sick[0].Store(true)
		poll(t, "the healthy node leads", func() bool { return mirror.Status().Leader == mirror.ID() })
		sick[0].Store(false)
		time.Sleep(cluster.DefaultLease + 2*time.Second) // simulated; polling would also accept the takeover of a second lapse

		if owner := mirror.shards()[0].Owner; owner != mirror.ID() {
			t.Errorf("node %s owns the shard; want its mirror %s", owner, mirror.ID())
		}
	})
}
