package succession

import (
	"slices"

	"github.com/segue-cluster/segue/cluster/ownership"
)

// A prospect says whether a node can resume a shard from its disk.
type prospect uint8

const (
	absent    prospect = iota // the node has no copy, or was fenced without a reservation
	awaited                   // the node is stopped, and may have a copy
	announced                 // the node has restarted, but has made no offer yet or cannot take the shard now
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
	case !known.Heard || (known.Offer.Inc != 0 && known.Offer.Inc < o.OwnerInc): // a node offers its oldest incarnation first
		return announced
	case known.Offer.Inc != o.OwnerInc:
		return absent
	}

	return offers(&m, &known, o)
}

// mirrorCopy returns the prospect of the node that was the shard's mirror before it restarted.
func (d *decider) mirrorCopy(o *orphan) prospect {
	m, member := d.t.Members[o.known.FormerMirror]
	known := d.ev.Members[m.Node]

	switch {
	case uint64(o.Epoch) <= d.t.Base.Index: // a recovered log may lack the entry that ended the mirror
		return absent
	case member && d.t.Awaited(m.Node):
		return awaited
	case !member || m.Fenced:
		return absent
	case !known.Heard || known.Offer.Inc == Unknown:
		return announced
	}

	return offers(&m, &known, o)
}

func offers(m *ownership.Member, known *Member, o *orphan) prospect {
	switch {
	case !slices.Contains(known.Offer.Shards, o.id):
		return absent
	case m.Draining || !m.Hosting:
		return announced
	}

	return offered
}

// mayBeAdopted reports whether the owner may have been fenced in the middle of a mirror switch.
// The log then names no heir, but the assigned mirror has a complete copy, says so in its profile,
// and proposes itself as the owner.
func (d *decider) mayBeAdopted(o *orphan) bool {
	m := d.t.Members[o.AssignedMirror]
	if !d.t.Serves(m.Node, m.Inc) || m.Node == o.Owner {
		return false
	}

	return !o.known.ProfileFresh || d.t.Profiles[m.Node].MayAdopt
}
