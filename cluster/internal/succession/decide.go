package succession

import (
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// recoverAfter is how long a target gets to receive data that is still in flight from a dead source.
const recoverAfter = 200 * time.Millisecond

// A Decision is the next step for all absent owners.
type Decision struct {
	// Fences are the commands that fence the members whose evidence has Expired set, or suspend those whose fence must
	// wait. They must be applied in order, and before any Transfers.
	Fences []ownership.Command
	// Reserved lists those of the expired members whose shards will wait for them.
	Reserved []segue.NodeID
	// Notes must precede the Transfers. They record losses, or are those of [notes.Resumed].
	Notes []ownership.Command
	// Transfers give shards new owners. They are independent of each other.
	Transfers []ownership.Command
	// Blocked lists the shards whose heir, the target of an open session, may lack processes that the owner has
	// stored. They wait until that target restarts, and so stops being the heir.
	Blocked []segue.ShardID
}

// Decide returns the commands that follow from the table and the evidence. Call it again after they are applied,
// because further steps may follow.
func Decide(t *ownership.Table, ev *Evidence) Decision {
	d := decider{t: t, ev: ev, load: placement.LoadOf(t), resumed: map[segue.Incarnation]notes.Resumption{}}

	for _, id := range sorted(t.Members) {
		if reason := ev.Members[id].Expired; reason != "" && !t.Members[id].Fenced {
			d.fence(id, reason)
		}
	}

	for id, s := range t.All() {
		if !s.Owner.IsZero() && !t.Serves(s.Owner, s.OwnerInc) {
			d.succeed(&orphan{Shard: s, id: id, known: ev.Shards[id]})
		}
	}

	for _, inc := range slices.Sorted(maps.Keys(d.resumed)) {
		write, _ := notes.Resumed.Of(inc).Read(t).Commands(d.resumed[inc]) // a Resumption always encodes
		d.Notes = append(d.Notes, write...)
	}

	if len(d.cancelled) > 0 {
		d.Transfers = append(d.Transfers, ownership.Assign{Moves: d.cancelled})
	}

	return d.Decision
}

func sorted[V any](byNode map[segue.NodeID]V) []segue.NodeID {
	return slices.SortedFunc(maps.Keys(byNode), func(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) })
}

// A decider is the state of one call of [Decide].
type decider struct {
	Decision

	t         *ownership.Table
	ev        *Evidence
	load      placement.Load
	cancelled []ownership.Move
	resumed   map[segue.Incarnation]notes.Resumption
}

// An orphan is a shard whose owner is suspended, fenced or replaced by a newer incarnation.
type orphan struct {
	*ownership.Shard

	id    segue.ShardID
	known Shard
}

func (o *orphan) at() ownership.ShardEpoch { return ownership.ShardEpoch{Shard: o.id, Epoch: o.Epoch} }

func (d *decider) fence(node segue.NodeID, reason string) {
	if !Reserves(d.t, d.ev, node) {
		d.Fences = append(d.Fences, d.t.Abandon(node, reason)...)

		return
	}

	if m := d.t.Members[node]; OwnerInDoubt(d.t, d.ev, node, true) {
		if !m.Suspended { // a suspension releases the shards that m owns with a mirror, and any mirror whose fence waits for m
			d.Fences = append(d.Fences, Suspension(&m, nil)...)
		}

		return
	}

	// Await returns a Drain and then a Fence, which together mark the node as awaited. Take only the first
	// outstanding command, because a Fence without the Drain would release the node's shards.
	d.Fences = append(d.Fences, d.t.Await(node, reason)[0])
	d.Reserved = append(d.Reserved, node)
}

// succeed chooses the next owner of an orphan. It prefers the heir, which has a copy in memory: the mirror, or the
// target of an open session.
func (d *decider) succeed(o *orphan) {
	ended := !d.t.Live(o.Owner, o.OwnerInc) || sabotage.Off(sabotage.Fence)
	heir, inc, recoverable := d.t.Recoverable(o.id)
	_, _, hasHeir := d.t.Heir(o.id)

	switch {
	case ended && o.Session.ID != 0 && o.known.Orphaned < recoverAfter:
	case ended && !hasHeir:
		d.reassign(o)
	case !recoverable || !d.ev.Members[heir].Leased:
		// Wait. The heir must hold a lease, because after a stop of all nodes the log names heirs that no longer
		// run.
	case new(d.ev.Members[heir]).mayHaveEnded() && (!ended || d.ownerCopy(o) != absent):
		// Wait. The heir may have ended too, and after a takeover the owner's copy could no longer be proved current.
	case !ended && d.ev.Members[o.Owner].Withdrawn && placement.OnlyHolders(d.t):
		// Wait. The heir is stopping too or would not serve, and a takeover would end the mirror and leave one copy.
	case d.storeHasMore(o, heir):
		d.Blocked = append(d.Blocked, o.id)
	default:
		d.Transfers = append(d.Transfers, ownership.Recover{Shard: o.at(), To: heir, ToInc: inc, Known: o.known.Processes})
	}
}

// storeHasMore reports whether a takeover by the heir, a session's target, would lose processes that the owner has
// stored but not sent. The leader normally ends such a session before it fences the owner (see [Aborts]), but a
// log that an earlier version of Segue stored may lack those aborts.
func (d *decider) storeHasMore(o *orphan, heir segue.NodeID) bool {
	owner, known := d.t.Members[o.Owner], d.ev.Members[o.Owner]

	switch {
	case o.Mirror.Session != 0:
		return false
	case o.known.Storage == ownership.StorageShared:
		return !shares(d.t, heir) && databaseReturns(d.t, o.Owner, &known)
	}

	return owner.Storage == ownership.StorageLocal && d.ownerCopy(o) != absent
}

// reassign finds an owner for a shard that no node has in memory. Of two copies on disk, it takes the better.
func (d *decider) reassign(o *orphan) {
	own, mirrored := d.prospects(o)
	if own == offered && d.stopsWithWorseCopy(o) {
		mirrored = offered
	}

	switch {
	case own == offered && d.mayBeOutdone(o, mirrored):
	case own == offered && (mirrored != offered || o.known.PartialMirror):
		d.noteUncompared(o, o.Owner)
		d.give(o, o.Owner, 0)
	case own == offered && !d.mirrorIsBetter(o):
		d.give(o, o.Owner, 0)
	case own == announced:
	case mirrored == offered && own == offered:
		d.give(o, o.known.FormerMirror, 0)
	case mirrored == offered && d.admitsMirror(o, own):
		d.noteUncompared(o, o.known.FormerMirror)
		d.give(o, o.known.FormerMirror, 0)
	case own == awaited:
		d.releaseUnused(o)
	case mirrored != absent, d.mayBeAdopted(o):
	case o.known.Storage == ownership.StorageShared:
		d.resume(o)
	default:
		d.lose(o)
	}
}

// give reassigns a shard. If the former owner's drain has left an assignment to another node, give only cancels
// it, and a later [Decide] reassigns the shard. Otherwise the new owner would carry out that move, perhaps to a
// release that the drain chose only as a last resort.
func (d *decider) give(o *orphan, to segue.NodeID, lost uint64) {
	if (o.Cause == ownership.CauseDrain || o.Cause == ownership.CauseStop) && o.Assigned != to {
		d.cancelled = append(d.cancelled, ownership.Move{Shard: o.id})

		return
	}

	d.Transfers = append(d.Transfers, ownership.Reassign{Shard: o.at(), To: to, ToInc: d.t.Members[to].Inc, Lost: lost})
}

// releaseUnused gives a shard that never held a process to a node with its owner's release and storage type.
func (d *decider) releaseUnused(o *orphan) {
	if !o.known.Unused || o.known.Processes > 0 {
		return
	}

	owner := d.t.Members[o.Owner]
	peers := placement.Hosts(d.candidates(o, placement.Any), func(m *ownership.Member) bool {
		return m.Release == owner.Release && m.Storage == owner.Storage && d.ev.Members[m.Node].Leased
	})

	if to, ok := d.load.Take(peers); ok {
		d.give(o, to, 0)
	}
}

// resume gives a shard in the shared store to a node that has verified its access to that store, preferably of the
// owner's release. It records a loss only if the owner was forced to leave and no other host uses the store.
func (d *decider) resume(o *orphan) {
	sharing := d.candidates(o, func(m *ownership.Member) bool {
		return shares(d.t, m.Node) && d.ev.Members[m.Node].Heard && !d.t.Profiles[m.Node].Unverified
	})

	if to, ok := d.load.Take(placement.Hosts(sharing, placement.OfRelease(d.t.Members[o.Owner].Release))); ok {
		d.give(o, to, 0)

		return
	}

	to, ok := placement.Successor(sharing, o.id, d.load)
	abandoned := d.ev.Members[o.Owner].Abandoned

	switch {
	case ok && (abandoned || o.known.Orphaned >= d.ev.ReleaseWait || !d.unsuited(o, to)):
		d.give(o, to, 0)
	case !ok && !databaseReturns(d.t, o.Owner, new(d.ev.Members[o.Owner])):
		d.lose(o)
	}
}

// unsuited reports whether a shard should wait for its owner's release instead of going to a node of another, which restarted
// first after an outage. It waits if that is the older release of an active rollout, which cannot read the newer one's records,
// or one that is not approved.
func (d *decider) unsuited(o *orphan, to segue.NodeID) bool {
	if ro, active := d.t.Active(); active && d.t.Members[o.Owner].Release == newerRelease(ro) {
		return true
	}

	m, record := d.t.Members[to], rights.Read(d.t)
	own := record.Of(&m)

	return own.Heir == ownership.AnyHeirs || (own.Standing != admin.OnTrial && record.Recorded(m.Release).Standing == admin.Rejected)
}

func newerRelease(ro *ownership.Rollout) string {
	if ro.Undoes != 0 {
		return ro.From
	}

	return ro.To
}

// lose records a loss, and restarts a shard from the latest copy that is behind, or else empty.
func (d *decider) lose(o *orphan) {
	lost := o.known.Processes

	// A count of zero proves nothing if the epoch began with the return of a quarantined process, because the count may
	// predate that return.
	if slices.ContainsFunc(d.t.Quarantined, func(q ownership.Quarantined) bool {
		return q.Process == "" && q.Home == o.id && q.Shard.Epoch == o.Epoch
	}) {
		lost = max(lost, 1)
	}

	keeper, kept, isKept := d.behind(o)

	// If the shard is known to be empty, a copy that is behind would bring ended processes back.
	others := d.candidates(o, func(m *ownership.Member) bool { return !d.ev.Members[m.Node].Offer.Standings[o.id].Behind })
	if len(placement.Eligible(others, placement.Any)) == 0 {
		others = d.candidates(o, placement.Any)
	}

	if isKept && lost > 0 {
		d.resumeBehind(o, keeper, lost-min(lost, kept.Processes))
	} else if to, ok := placement.Successor(others, o.id, d.load); ok {
		d.give(o, to, lost)
	}
}
