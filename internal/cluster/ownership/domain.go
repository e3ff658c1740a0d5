package ownership

import (
	"cmp"

	"github.com/segue-cluster/segue"
)

// A Location is a node's place in the failure domains. Empty fields are unknown.
type Location struct {
	Zone    string
	Machine string
	Host    string // the kernel's boot ID; compared instead of Machine if either node lacks that
}

// An Overlap is the smallest failure domain that two nodes are known to share. The
// greater it is, the more likely they fail together.
type Overlap int

// The overlaps, in ascending order.
const (
	Disjoint Overlap = iota
	SameZone
	SameMachine
)

// Overlap returns the failure domain that l shares with other.
func (l Location) Overlap(other Location) Overlap {
	a, b := l.Machine, other.Machine
	if a == "" || b == "" {
		a, b = l.Host, other.Host
	}

	zoned := l.Zone != "" && other.Zone != ""

	switch {
	case zoned && l.Zone != other.Zone:
		return Disjoint
	case a != "" && a == b:
		return SameMachine
	case zoned:
		return SameZone
	}

	return Disjoint
}

// Overlap returns the failure domain that two members share.
func (t *Table) Overlap(a, b segue.NodeID) Overlap { return t.Location(a).Overlap(t.Location(b)) }

// Location returns what a view knows of a member's location. A node of 0.7.0 names it only in its profile.
func (t *Table) Location(id segue.NodeID) Location {
	p, named := t.Profiles[id], t.Locations[id]

	return Location{Zone: cmp.Or(p.Zone, named.Zone), Machine: cmp.Or(p.Machine, named.Machine), Host: t.Members[id].Host}
}

// Reported reports whether all the given members have reported a profile. A new leader has no profiles at first,
// so members can appear [Disjoint] only because their locations are unknown. Check Reported before preferring a
// member for its location.
func (t *Table) Reported(ids ...segue.NodeID) bool {
	for _, id := range ids {
		if _, ok := t.Profiles[id]; !ok {
			return false
		}
	}

	return true
}
