package succession_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func wantTransfers(t *testing.T, what string, table *ownership.Table, ev *succession.Evidence, want ...ownership.Command) {
	t.Helper()

	if diff := cmp.Diff(want, succession.Decide(table, ev).Transfers); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (w *world) reassign(to segue.NodeID, lost uint64) ownership.Reassign {
	return ownership.Reassign{Shard: ownership.ShardEpoch{Epoch: w.shard().Epoch}, To: to, ToInc: w.inc(to), Lost: lost}
}

// After all nodes have stopped, the log may show an open session that its target never learned of. The restarted
// source has the processes.
func TestNobodyInheritsUnheard(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{role: "target", checkpoint: true, oldLeader: true})
	w.waited, w.partner.heard = true, false
	w.restart(owner, false)
	w.hear(owner)
	w.hear(owner)
	wantTransfers(t, "the target was not heard", w.table, w.evidence())

	restarted := w.clone()
	restarted.join(partner, ownership.StorageNone)
	wantTransfers(t, "the target has started again", restarted.table, restarted.evidence(), w.reassign(owner, 0))

	w.hear(partner)
	wantTransfers(t, "the target lives", w.table, w.evidence(),
		ownership.Recover{Shard: ownership.ShardEpoch{Epoch: w.shard().Epoch}, To: partner, ToInc: w.inc(partner), Known: processes})
}

func TestDrainEndsWithItsIncarnation(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{checkpoint: true})
	w.apply(ownership.Assign{Moves: []ownership.Move{{To: partner}}, Cause: ownership.CauseDrain})
	w.restart(owner, false)
	w.hear(owner)
	w.hear(owner)
	wantTransfers(t, "assigned", w.table, w.evidence(), ownership.Assign{Moves: []ownership.Move{{}}})

	w.decide()
	wantTransfers(t, "cancelled", w.table, w.evidence(), w.reassign(owner, 0))
}

func TestUnusedShardGoesOnlyToANodeLikeItsOwner(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{storage: ownership.StorageLocal, unused: true})
	w.expire(owner)
	w.decide()
	w.decide()
	wantTransfers(t, "no other store", w.table, w.evidence())

	w.join(spare, ownership.StorageLocal)
	wantTransfers(t, "another store", w.table, w.evidence(), w.reassign(spare, 0))
}

func TestSharedShardWaitsForItsRelease(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		rollout ownership.Rollout
		waits   bool
	}{
		"the other one was rejected": {ownership.Rollout{From: "1", To: "2", Phase: ownership.RolledBack}, true},
		"the other one has won":      {ownership.Rollout{From: "1", To: "2", Phase: ownership.Completed}, false},
		"the other one is older":     {ownership.Rollout{From: "2", To: "1", Phase: ownership.Progressing}, true},
		"the other one is newer":     {ownership.Rollout{From: "1", To: "2", Phase: ownership.Progressing}, false},
	} {
		w := newWorld(setup{storage: ownership.StorageShared, spareStorage: ownership.StorageShared})
		other := w.table.Members[spare]
		other.Release = "2"
		c.rollout.Revision = 1
		w.table.Members[spare], w.table.Rollouts = other, []ownership.Rollout{c.rollout}
		w.apply(ownership.Fence{Node: owner, Inc: w.first})

		if c.waits {
			wantTransfers(t, name, w.table, w.evidence())
			w.waited = true
		}

		wantTransfers(t, name, w.table, w.evidence(), w.reassign(spare, 0))
	}
}

func TestLossWaitsForAMirrorSwitch(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{})
	w.apply(ownership.AssignMirror{Moves: []ownership.Move{{To: partner}}})
	w.apply(ownership.Fence{Node: owner, Inc: w.first})

	ev := w.evidence()
	wantTransfers(t, "stale profile", w.table, ev)

	ev.Shards[0] = succession.Shard{Processes: processes, ProfileFresh: true}
	wantTransfers(t, "complete copy", w.table.WithProfiles(map[segue.NodeID]ownership.Profile{partner: {MayAdopt: true}}), ev)
	wantTransfers(t, "no copy", w.table, ev, w.reassign(spare, processes))
}

func TestUnannouncedCheckpoints(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		owner, other succession.Member
		want         bool
	}{
		"stopped without a leader":    {owner: succession.Member{Gossiped: true, Stopping: true}, want: true},
		"vanished":                    {owner: succession.Member{Gossiped: true, Remembered: true}},
		"ended while all were down":   {owner: succession.Member{Remembered: true}, want: true},
		"ended while another one ran": {owner: succession.Member{Remembered: true}, other: succession.Member{Remembered: true, Leased: true}},
		"heard by this leader":        {owner: succession.Member{Remembered: true, Heard: true}},
		"withdrew":                    {owner: succession.Member{Heard: true, Withdrawn: true}, want: true},
		"withdrew, and saved nothing": {owner: succession.Member{Heard: true, Withdrawn: true, Crashed: true}},
		"confirmed dead":              {owner: succession.Member{Remembered: true, Crashed: true}},
	} {
		ev := &succession.Evidence{Members: map[segue.NodeID]succession.Member{owner: c.owner, spare: c.other}}

		if got := succession.Reserves(newWorld(setup{}).table, ev, owner); got != c.want {
			t.Errorf("%s: Reserves() = %v, want %v", name, got, c.want)
		}
	}
}

func TestFormerMirrorIsUnprovenAfterAQuorumRecovery(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{storage: ownership.StorageLocal, partnerStorage: ownership.StorageLocal, role: "mirror"})
	w.apply(ownership.Fence{Node: owner, Inc: w.first})
	w.partner.running = false
	w.restart(partner, false)
	w.hear(partner)
	w.hear(partner)
	wantTransfers(t, "whole log", w.table, w.evidence(), w.reassign(partner, 0))

	w.table.Refound(w.table.Index+1, ownership.Base{Index: w.table.Index}, nil)
	wantTransfers(t, "recovered log", w.table, w.evidence(), w.reassign(spare, processes))
}

func TestOlderReleaseInheritsNoSharedShard(t *testing.T) {
	t.Parallel()

	for undoes, want := range map[segue.Revision]int{0: 0, 1: 1} {
		w := newWorld(setup{storage: ownership.StorageShared, partnerStorage: ownership.StorageShared, role: "target"})
		target := w.table.Members[partner]
		target.Release = "2"
		w.table.Members[partner] = target
		w.table.Rollouts = []ownership.Rollout{{From: "1", To: "2", Phase: ownership.Progressing, Undoes: undoes}}

		if got := succession.Aborts(w.table, owner, &succession.Member{}); len(got) != want {
			t.Errorf("undo of %d: got %+v, want %d aborts", undoes, got, want)
		}
	}
}
