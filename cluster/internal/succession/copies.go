package succession

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// A prospect says whether a node can resume a shard from its disk.
type prospect uint8

const (
	absent    prospect = iota // the node has no copy, or is fenced and not awaited
	awaited                   // the node is stopped, and may have a copy
	announced                 // the node has restarted, but has not reported its copy in an [Offer] yet or cannot take the shard now
	offered                   // the node can resume the shard now
)

// ownerCopy returns the prospect of the node whose incarnation owned the shard.
func (d *decider) ownerCopy(o *orphan) prospect {
	m, known := d.t.Members[o.Owner], d.ev.Members[o.Owner]

	switch {
	case d.t.Awaited(o.Owner):
		return awaited
	case m.Fenced || m.Inc <= o.OwnerInc:
		return absent
	case !known.Heard || (known.Offer.Inc != 0 && known.Offer.Inc < o.OwnerInc):
		// The offer for this shard may still come: a node offers the shards of one former incarnation at a time,
		// oldest first.
		return announced
	case known.Offer.Inc != o.OwnerInc:
		return absent
	}

	return offers(&m, &known, slices.Contains(known.Offer.Shards, o.id))
}

// mirrorCopy returns the prospect of the node that was the shard's mirror before it restarted.
func (d *decider) mirrorCopy(o *orphan) prospect {
	m, member := d.t.Members[o.known.FormerMirror]
	known := d.ev.Members[m.Node]

	switch {
	case uint64(o.Epoch) <= d.t.Base.Index:
		// The epoch predates a recovery from quorum loss, which may have dropped an entry that ended the mirror.
		// The mirror's copy may therefore be stale.
		return absent
	case !member || m.Storage != o.known.Storage: // a copy is complete only with the type of storage that the shard had
		return absent
	case d.t.Awaited(m.Node):
		return awaited
	case m.Fenced:
		return absent
	case !known.Heard || known.Offer.Inc == Unknown:
		return announced
	}

	_, described := known.Offer.Standings[o.id]

	return offers(&m, &known, described || slices.Contains(known.Offer.Shards, o.id))
}

// standings returns how the owner's node and the former mirror describe their copies.
func (d *decider) standings(o *orphan) (own, mirrored coverage.Standing) {
	return d.ev.Members[o.Owner].Offer.Standings[o.id], d.ev.Members[o.known.FormerMirror].Offer.Standings[o.id]
}

// mirrorIsBetter reports whether the former mirror's copy is better than the owner's. If the owner's node reports no
// standing, it keeps its shard.
func (d *decider) mirrorIsBetter(o *orphan) bool {
	own, mirrored := d.standings(o)
	_, described := d.ev.Members[o.Owner].Offer.Standings[o.id]

	return described && mirrored.Better(own)
}

// stopsWithWorseCopy reports whether the former mirror is draining, and has described a copy that is no better than the owner's. Its
// drain waits for the owner to resume, so the owner must not wait for it.
func (d *decider) stopsWithWorseCopy(o *orphan) bool {
	known := d.ev.Members[o.known.FormerMirror]
	_, described := known.Offer.Standings[o.id]
	reported := described && known.Heard && known.Offer.Inc != Unknown

	return reported && d.t.Members[o.known.FormerMirror].Draining && d.mirrorCopy(o) == announced && !d.mirrorIsBetter(o)
}

// mayBeOutdone reports whether the owner's offer must wait for that of a former mirror with the given prospect. If the
// owner's copy is known to lack writes and the mirror's is not partial, it waits as long as the mirror may return. A
// final copy never waits. Any other waits up to ReleaseWait, for a mirror that has just restarted or, if the copy is
// doubtful, for a standby that may adopt the shard.
func (d *decider) mayBeOutdone(o *orphan, mirrored prospect) bool {
	own, _ := d.standings(o)
	if own.Lacking && !o.known.PartialMirror {
		return mirrored == announced || mirrored == awaited
	}

	adoptable := own.Doubtful && o.known.FormerMirror.IsZero() && d.mayBeAdopted(o)

	return (mirrored == announced || adoptable) && !own.Final && o.known.Orphaned < d.ev.ReleaseWait
}

// noteUncompared records the position from which the owner or the former mirror resumes, because the other node may
// return with a later one. A final copy needs no note, because it has all acknowledged writes. Neither does a doubtful
// copy: serving it records a loss, for which the other node retains its copy.
func (d *decider) noteUncompared(o *orphan, node segue.NodeID) {
	own, described := d.ev.Members[node].Offer.Standings[o.id]
	if !described || own.Final || own.Doubtful || o.known.FormerMirror.IsZero() {
		return
	}

	inc := d.t.Members[node].Inc

	if d.resumed[inc] == nil {
		d.resumed[inc] = notes.Resumption{}
		maps.Copy(d.resumed[inc], notes.Resumed.Of(inc).Read(d.t).Value)
	}

	d.resumed[inc][o.id] = notes.LastWrite(own.Position)
}

// admitsMirror reports whether the former mirror's copy may serve, given the prospect of the owner's copy.
func (d *decider) admitsMirror(o *orphan, own prospect) bool {
	var stated coverage.Coverage
	if _, mirrored := d.standings(o); mirrored.Doubtful || o.known.PartialMirror {
		stated.Unlisted = coverage.NotReceived
	}

	return coverage.Admit(coverage.Log{Awaited: own != absent}, &stated, coverage.Found{}).Outcome != coverage.Wait
}

func offers(m *ownership.Member, known *Member, listed bool) prospect {
	switch {
	case !listed:
		return absent
	case m.Draining || !m.Hosting || known.mayHaveEnded():
		return announced
	}

	return offered
}

// mayBeAdopted reports whether the shard's assigned mirror may still take it over. If an owner is fenced after
// ending its old mirror and before logging the new one, the log names no heir. The new mirror has a complete copy
// nonetheless, sets MayAdopt in its profile, and proposes itself as the owner.
func (d *decider) mayBeAdopted(o *orphan) bool {
	m := d.t.Members[o.AssignedMirror]
	if !d.t.Serves(m.Node, m.Inc) || m.Node == o.Owner {
		return false
	}

	return !o.known.ProfileFresh || d.t.Profiles[m.Node].MayAdopt
}

// behind returns the node with the latest copy of a shard that it kept when it ceased to be the mirror, if one can take the shard.
func (d *decider) behind(o *orphan) (keeper segue.NodeID, kept coverage.Standing, found bool) {
	for _, id := range sorted(d.t.Members) {
		m, known := d.t.Members[id], d.ev.Members[id]

		if s := known.Offer.Standings[o.id]; s.Behind && d.t.Serves(id, m.Inc) && !m.Draining && (!found || s.Better(kept)) {
			keeper, kept = id, s
			found = true
		}
	}

	return keeper, kept, found
}

// resumeBehind gives a shard to the node with a copy that is behind, once the log has the loss of the later writes. The record makes
// the shard refuse absent keys, because the copy may lack processes even if it has as many as the owner had.
func (d *decider) resumeBehind(o *orphan, keeper segue.NodeID, missing uint64) {
	names := []string{coverage.LaterWrites, string(coverage.NotReceived)}
	report := ownership.ReportLoss{Shard: o.at(), Node: o.Owner, Inc: o.OwnerInc, Count: max(missing, uint64(len(names))), Names: names}

	if next, due := report.Next(d.t); due {
		d.Notes = append(d.Notes, next)
	} else {
		d.give(o, keeper, 0)
	}
}
