package succession_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

var storedPair = setup{storage: ownership.StorageLocal, partnerStorage: ownership.StorageLocal, role: "mirror"}

// back restarts nodes, which then make their offers.
func (w *world) back(nodes ...segue.NodeID) {
	for _, node := range nodes {
		w.machine(node).running = false
		w.restart(node, false)
		w.hear(node)
		w.hear(node)
	}
}

// fenceAll ends both nodes, and carries out the decisions up to their fences.
func (w *world) fenceAll() {
	w.partner.running = false
	w.expire(owner)
	w.expire(partner)

	for len(succession.Decide(w.table, w.evidence()).Fences) > 0 {
		w.decide()
	}
}

// describe replaces the standing in a node's offer. Nil stands for a version that reports none.
func describe(ev *succession.Evidence, node segue.NodeID, standing *coverage.Standing) {
	known := ev.Members[node]
	known.Offer.Shards, known.Offer.Standings = []segue.ShardID{0}, nil

	if standing != nil {
		known.Offer.Standings = map[segue.ShardID]coverage.Standing{0: *standing}
	}

	ev.Members[node] = known
}

func TestChoiceBetweenTwoCopies(t *testing.T) {
	t.Parallel()

	type standing = coverage.Standing

	older, newer := coverage.Position{Epoch: 5, Writes: 9}, coverage.Position{Epoch: 5, Writes: 10}

	for name, c := range map[string]struct {
		own, mirrored *standing
		partial       bool
		want          segue.NodeID
	}{
		"equal":                          {own: &standing{Position: newer}, mirrored: &standing{Position: newer}, want: owner},
		"the owner's is newer":           {own: &standing{Position: newer}, mirrored: &standing{Position: older}, want: owner},
		"the mirror's is newer":          {own: &standing{Position: older}, mirrored: &standing{Position: newer}, want: partner},
		"a later epoch has fewer writes": {own: &standing{Position: newer}, mirrored: &standing{Position: coverage.Position{Epoch: 6, Writes: 1}}, want: partner},
		"the owner's is doubtful":        {own: &standing{Position: newer, Doubtful: true}, mirrored: &standing{Position: newer}, want: partner},
		"the mirror's is doubtful":       {own: &standing{Position: newer}, mirrored: &standing{Position: newer, Doubtful: true}, want: owner},
		"a newer one is doubtful":        {own: &standing{Position: older}, mirrored: &standing{Position: newer, Doubtful: true}, want: partner},
		"only the owner's is final":      {own: &standing{Position: older, Final: true}, mirrored: &standing{Position: newer}, want: owner},
		"only the mirror's is final":     {own: &standing{Position: newer}, mirrored: &standing{Position: older, Final: true}, want: partner},
		"the mirror's is partial":        {own: &standing{Position: older}, mirrored: &standing{Position: newer}, partial: true, want: owner},
		"the owner runs Segue 0.5.0":     {mirrored: &standing{Position: newer, Final: true}, want: owner},
		"the mirror runs Segue 0.5.0":    {own: &standing{Position: older}, want: owner},
	} {
		w := newWorld(storedPair)
		w.back(partner, owner)

		ev := w.evidence()
		describe(ev, owner, c.own)
		describe(ev, partner, c.mirrored)

		shard := ev.Shards[0]
		shard.PartialMirror = c.partial
		ev.Shards[0] = shard

		wantTransfers(t, name, w.table, ev, w.reassign(c.want, 0))
	}
}

func TestOwnerWaitsForItsFormerMirror(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		own coverage.Standing

		// want says whether the shard waits for a mirror that has just restarted, one that restarted long ago, and one
		// that is awaited.
		want [3]bool
	}{
		"a checkpoint":      {own: coverage.Standing{Final: true}},
		"a store":           {want: [3]bool{true}},
		"an unsynced store": {coverage.Standing{Doubtful: true}, [3]bool{true}},
		"a restored store":  {coverage.Standing{Doubtful: true, Lacking: true}, [3]bool{true, true, true}},
	} {
		var got [3]bool

		for i := range got {
			w := newWorld(storedPair)
			w.fenceAll()
			w.back(owner)
			w.waited = i == 1

			if i < 2 {
				w.restart(partner, false)
			}

			ev := w.evidence()
			describe(ev, owner, &c.own)
			got[i] = len(succession.Decide(w.table, ev).Transfers) == 0
		}

		if got != c.want {
			t.Errorf("%s: waits: %v, want %v", name, got, c.want)
		}
	}
}

func TestFormerMirrorIsAwaitedAndStaysAMember(t *testing.T) {
	t.Parallel()

	w := newWorld(storedPair)
	w.fenceAll()
	w.abandon(owner)
	wantTransfers(t, "the mirror is away", w.table, w.evidence())

	if node, awaited := w.table.AwaitedFor(0); node != partner || !awaited || !membership.Needed(w.table, partner) {
		t.Errorf("AwaitedFor() = %s, %v; want the mirror, which is needed", node, awaited)
	}

	returned := w.clone()
	returned.back(partner)
	wantTransfers(t, "it has returned", returned.table, returned.evidence(), returned.reassign(partner, 0))

	if !membership.Needed(returned.table, partner) {
		t.Error("it may leave with the only copy")
	}

	w.abandon(partner)
	wantTransfers(t, "it was forced to leave", w.table, w.evidence(), w.reassign(spare, processes))

	if membership.Needed(w.table, partner) {
		t.Error("it stays a member after force-leave")
	}
}

func TestHeirMustHaveRenewedLately(t *testing.T) {
	t.Parallel()

	w := newWorld(storedPair)
	w.apply(ownership.Suspend{Node: owner, Inc: w.first})

	ev := w.evidence()
	wantTransfers(t, "it has", w.table, ev,
		ownership.Recover{Shard: ownership.ShardEpoch{Epoch: w.shard().Epoch}, To: partner, ToInc: w.inc(partner), Known: processes})

	ev.Members[partner] = succession.Member{Leased: true, Heard: true, Lapsed: true}
	wantTransfers(t, "it only has a lease", w.table, ev)

	ev.Members[partner] = succession.Member{Leased: true, Heard: true, Withdrawn: true}
	wantTransfers(t, "it has withdrawn", w.table, ev)
}

func TestFenceOfAMirrorWaitsForItsOwner(t *testing.T) {
	t.Parallel()

	w := newWorld(storedPair)
	suspend, reserve := ownership.Suspend{Node: partner, Inc: w.inc(partner)}, ownership.Drain{Node: partner, Inc: w.inc(partner), On: true}

	for name, c := range map[string]struct {
		owner succession.Member
		want  ownership.Command
	}{
		"runs":                 {succession.Member{Leased: true, Heard: true}, reserve},
		"has missed a renewal": {succession.Member{Leased: true, Heard: true, Lapsed: true}, suspend},
		"has withdrawn":        {succession.Member{Leased: true, Heard: true, Withdrawn: true}, suspend},
	} {
		ev := &succession.Evidence{Members: map[segue.NodeID]succession.Member{owner: c.owner, partner: {Expired: "silent"}}}

		if diff := cmp.Diff([]ownership.Command{c.want}, succession.Decide(w.table, ev).Fences); diff != "" {
			t.Errorf("the owner %s (-want +got):\n%s", name, diff)
		}
	}
}

func TestRestoreIsNotedForLaterLeaders(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{})

	for _, restoring := range []bool{false, true, false} {
		profiles := map[segue.NodeID]ownership.Profile{owner: {Restoring: restoring}}
		for _, cmd := range succession.NoteRestores(w.table.WithProfiles(profiles)) {
			w.apply(cmd)
		}

		if again := succession.NoteRestores(w.table.WithProfiles(profiles)); len(again) > 0 {
			t.Errorf("restoring: %v: the note is written again: %+v", restoring, again)
		}

		ev := &succession.Evidence{Members: map[segue.NodeID]succession.Member{owner: {Crashed: true}}}
		if got := succession.Reserves(w.table, ev, owner); got != restoring {
			t.Errorf("restoring: %v: Reserves() = %v", restoring, got)
		}
	}
}

// The target's checkpoint is current only if the log makes it the owner.
func TestStoppingTargetInheritsFromASourceWithoutACopy(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{role: "target"})
	w.apply(ownership.Fence{Node: owner, Inc: w.first})
	w.waited = true

	ev := w.evidence()
	ev.Members[partner] = succession.Member{Leased: true, Heard: true, Withdrawn: true}
	wantTransfers(t, "it has withdrawn", w.table, ev,
		ownership.Recover{Shard: ownership.ShardEpoch{Epoch: w.shard().Epoch}, To: partner, ToInc: w.inc(partner), Known: processes})
}

func TestWithdrawnHostGetsNoLostShard(t *testing.T) {
	t.Parallel()

	w := newWorld(setup{})
	w.apply(ownership.Fence{Node: owner, Inc: w.first})

	for withdrawn, other := range map[segue.NodeID]segue.NodeID{partner: spare, spare: partner} {
		ev := w.evidence()
		ev.Members[withdrawn] = succession.Member{Leased: true, Heard: true, Withdrawn: true}
		wantTransfers(t, "one host has withdrawn", w.table, ev, w.reassign(other, processes))
	}
}

// A former mirror that is stopped just after its restart waits for the owner to resume.
func TestOwnerDoesNotWaitForADrainingMirrorWithAWorseCopy(t *testing.T) {
	t.Parallel()

	w := newWorld(storedPair)
	w.back(partner, owner)
	w.apply(ownership.Drain{Node: partner, Inc: w.inc(partner), On: true})

	ev := w.evidence()
	describe(ev, owner, &coverage.Standing{Position: coverage.Position{Epoch: 5, Writes: 9}})
	describe(ev, partner, &coverage.Standing{Position: coverage.Position{Epoch: 5, Writes: 9}})
	wantTransfers(t, "an equal copy", w.table, ev, w.reassign(owner, 0))

	describe(ev, partner, &coverage.Standing{Position: coverage.Position{Epoch: 5, Writes: 10}})
	wantTransfers(t, "a better copy", w.table, ev)
}
