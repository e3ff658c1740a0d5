package schema

import (
	"fmt"
	"maps"
	"slices"
)

// PlanFor compares two releases' manifests for one kind. Both sides reach the same verdict
// from the same manifests.
//
// Unsupported: only Segue's own packages may use it.
func PlanFor(local, peer Manifest) Plan {
	p := Plan{Kind: local.Kind, LocalHead: local.Head, PeerHead: peer.Head}

	if local.Kind != peer.Kind {
		return p.refuse(VerdictDiverged, fmt.Sprintf("the peer responded with kind %.64q", peer.Kind))
	}

	for _, side := range []struct {
		name string
		m    Manifest
	}{{"this release", local}, {"the peer", peer}} {
		if err := side.m.Validate(); err != nil {
			return p.refuse(VerdictDiverged, fmt.Sprintf("invalid manifest from %s: %v", side.name, err))
		}
	}

	if local.Head >= peer.Head {
		p.Converter = Local

		return p.between(local, peer)
	}

	p.Converter = Peer

	return p.between(peer, local)
}

// between completes the plan for two valid manifests of one kind.
func (p Plan) between(higher, lower Manifest) Plan {
	wireVersion := lower.Head

	known, ok := higher.Fingerprint(wireVersion)
	if !ok {
		return p.refuse(VerdictTooOld, fmt.Sprintf(
			"one release supports versions %d to %d, the other only up to %d: add the missing steps to the newer one, starting "+
				`with schema.Lens(%d, "what changes", ...), or upgrade through a release that supports version %d and one of the `+
				"newer versions",
			higher.Oldest, higher.Head, wireVersion, wireVersion, wireVersion))
	}

	if told, _ := lower.Fingerprint(wireVersion); told != known {
		reason := fmt.Sprintf(
			"version %d has fingerprint %s in the release at version %d but %s in the release at version %d: two different shapes "+
				"share a version number",
			wireVersion, known, higher.Head, told, lower.Head)
		if higher.Head == lower.Head {
			reason = fmt.Sprintf(
				"the type changed but is still version %d: raise the newer release to version %d and add the step schema.Lens(%d, "+
					`"what changes", ...)`,
				wireVersion, wireVersion+1, wireVersion)
		}

		return p.refuse(VerdictDiverged, reason)
	}

	p.Wire, p.WireFingerprint = wireVersion, known
	p.Pieces = higher.supportsChunks(wireVersion) && lower.supportsChunks(wireVersion)

	if higher.Head == wireVersion {
		p.Converter = Nobody
		p.Verdict = VerdictPassThrough
		p.Reason = fmt.Sprintf("both are at version %d", wireVersion)

		return p
	}

	return p.along(higher)
}

// along sets the plan's conversion paths and verdict from the steps between p.Wire, the version in which state is
// sent, and the head of the manifest higher.
func (p Plan) along(higher Manifest) Plan {
	p.Verdict = VerdictConvert
	p.Up = path(p.Wire, higher.Head)
	p.Down = path(higher.Head, p.Wire)
	p.Reason = fmt.Sprintf("%s, and back by %s", p.Up, p.Down)

	for _, e := range higher.Exits {
		if e.From < p.Wire {
			continue
		}

		switch e.Verdict { //nolint:exhaustive // Manifest.Validate allows no other verdict in an exit
		case VerdictRestart:
			p.Verdict = VerdictRestart
			p.Up = nil
			p.Down = nil
			p.Reason = fmt.Sprintf("step %d -> %d discards the state: %s", e.From, e.From+1, e.Reason)

			return p
		case VerdictOneWay:
			if p.Verdict != VerdictOneWay {
				p.Reason = fmt.Sprintf("step %d -> %d is irreversible: %s", e.From, e.From+1, e.Reason)
			}

			p.Verdict, p.Down = VerdictOneWay, nil
		}
	}

	return p
}

// refuse returns p with a verdict that forbids moving the kind's processes, and the reason.
func (p Plan) refuse(v Verdict, reason string) Plan {
	p.Verdict = v
	p.Reason = reason
	p.Converter = Nobody

	return p
}

// Compare returns a plan for every kind in either release, sorted by name. It needs only their
// manifests, not their code.
func Compare(local, peer []Manifest) []Plan {
	return compare(local, peer, PlanFor)
}

func compare(local, peer []Manifest, plan func(local, peer Manifest) Plan) []Plan {
	ours, twice := index(local)
	theirs, twiceThere := index(peer)
	maps.Copy(twice, twiceThere)

	names := maps.Clone(ours)
	maps.Copy(names, theirs)

	plans := make([]Plan, 0, len(names))

	for _, name := range slices.Sorted(maps.Keys(names)) {
		l, here := ours[name]
		r, there := theirs[name]

		switch {
		case twice[name]:
			plans = append(plans, Plan{Kind: name}.refuse(VerdictDiverged, "a manifest lists the kind twice"))
		case here && there:
			plans = append(plans, plan(l, r))
		case here:
			plans = append(plans, Plan{Kind: name, LocalHead: l.Head}.unknown(l, "the peer"))
		default:
			plans = append(plans, Plan{Kind: name, PeerHead: r.Head}.unknown(r, "this release"))
		}
	}

	return plans
}

// unknown completes the plan for a kind that only the release of m defines.
func (p Plan) unknown(m Manifest, who string) Plan {
	if err := m.Validate(); err != nil {
		return p.refuse(VerdictDiverged, fmt.Sprintf("invalid manifest: %v", err))
	}

	p.Verdict = m.Unknown

	switch m.Unknown { //nolint:exhaustive // the only other valid values, "" and VerdictPark, both mean parking
	case VerdictDrop:
		p.Reason = who + " does not define the kind: processes that move there are discarded"
	case VerdictRestart:
		p.Reason = who + " does not define the kind: processes that move there restart empty when they return"
	default:
		p.Verdict = VerdictPark
		p.Reason = who + " does not define the kind: processes that move there are parked and later returned unchanged"
	}

	return p
}

// index returns the manifests by name, and the names that are there twice.
func index(ms []Manifest) (byName map[string]Manifest, twice map[string]bool) {
	byName, twice = make(map[string]Manifest, len(ms)), make(map[string]bool)

	for _, m := range ms {
		if _, dup := byName[m.Kind]; dup {
			twice[m.Kind] = true
		}

		byName[m.Kind] = m
	}

	return byName, twice
}
