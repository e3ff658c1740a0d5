package schema

import (
	"fmt"
	"strings"
)

// A Verdict says how a kind moves between two releases. It is part of the wire format:
// verdicts never change, but releases may add new ones.
type Verdict string

// The verdicts.
const (
	// VerdictPassThrough means that both sides have the same version. Bytes move unchanged.
	VerdictPassThrough Verdict = "pass-through"
	// VerdictConvert means that the side with the higher head converts in both directions.
	VerdictConvert Verdict = "convert"
	// VerdictOneWay means that state can be upgraded but not downgraded, so the side with the
	// lower head cannot run it afterwards. A rollout is refused.
	VerdictOneWay Verdict = "one-way"
	// VerdictRestart means that state is not converted, so processes would restart empty. A
	// rollout needs the operator's consent.
	VerdictRestart Verdict = "restart"
	// VerdictPark means that one side does not define the kind. It stores the processes
	// undecoded, serves no calls to them, and returns them unchanged.
	VerdictPark Verdict = "park"
	// VerdictDrop means that one side does not define the kind and would discard its
	// processes. A rollout is refused.
	VerdictDrop Verdict = "drop"
	// VerdictTooOld means that the side with the higher head no longer has steps from the
	// lower one. Nothing can move.
	VerdictTooOld Verdict = "too-old"
	// VerdictDiverged means that the sides have different shapes for one version, or that the
	// peer's manifest is invalid. Nothing can move.
	VerdictDiverged Verdict = "diverged"
)

// A Side is one of the two releases of a plan.
type Side string

// The sides.
const (
	Nobody Side = ""
	Local  Side = "local"
	Peer   Side = "peer"
)

// A Plan is the verdict on one kind between two releases, and the reason.
type Plan struct {
	Kind    string
	Verdict Verdict
	// LocalHead and PeerHead are the two current versions, or 0 for a side that does not
	// define the kind.
	LocalHead, PeerHead Version
	// Wire is the version that is sent, the lower of the two heads. It and its fingerprint are
	// zero if nothing can move or one side does not define the kind.
	Wire            Version
	WireFingerprint Fingerprint
	// Pieces reports whether a state can be sent in chunks; see package section.
	Pieces bool
	// Converter is the side with the higher head.
	Converter Side
	// Up leads from Wire to the higher head, and Down back. Down is nil if a step is
	// irreversible, and both are nil if nothing is converted. Local steps have notes and ops;
	// the peer's have only versions.
	Up, Down Path
	// Reason is a sentence for the operator.
	Reason string
}

// Refused reports whether the kind cannot move at all.
func (p Plan) Refused() bool { return p.Verdict == VerdictTooOld || p.Verdict == VerdictDiverged }

// NeedsAcceptance reports whether a move would discard state or be irreversible. Such a
// rollout is refused, unless the operator accepts the [Restart] of a state.
func (p Plan) NeedsAcceptance() bool {
	return p.Verdict == VerdictOneWay || p.Verdict == VerdictRestart || p.Verdict == VerdictDrop
}

// String returns one line.
func (p Plan) String() string {
	return fmt.Sprintf("%s: %s: %s", p.Kind, p.Verdict, p.Reason)
}

// A Path is a sequence of steps, in the order in which they run.
type Path []Hop

// A Hop is one step of a [Path].
type Hop struct {
	From, To Version
	// Note of the step, "" if unknown.
	Note string
	// Ops describes the step's changes, or is nil if unknown.
	Ops []OpDoc
}

// Loss reports whether any known step of the path may lose data.
func (p Path) Loss() bool {
	for _, h := range p {
		dir := Up
		if h.To < h.From {
			dir = Down
		}

		for _, op := range h.Ops {
			if op.Loss.In(dir) {
				return true
			}
		}
	}

	return false
}

// String returns the versions, such as "1 -> 2 -> 3", or "" for an empty path.
func (p Path) String() string {
	var b strings.Builder

	for i, h := range p {
		if i == 0 {
			fmt.Fprintf(&b, "%d", h.From)
		}

		fmt.Fprintf(&b, " -> %d", h.To)
	}

	return b.String()
}

// path returns the steps between two versions, without notes and ops.
func path(from, to Version) Path {
	p := make(Path, 0, max(from, to)-min(from, to))

	for v := from; v != to; {
		next := v + 1
		if to < v {
			next = v - 1
		}

		p = append(p, Hop{From: v, To: next})
		v = next
	}

	return p
}

// plan is like [PlanFor], but adds each step's note and ops if this release is the converter.
func (c *chain) plan(peer Manifest) Plan {
	p := PlanFor(c.manifest(), peer)
	if p.Converter != Local {
		return p
	}

	for _, way := range [2]Path{p.Up, p.Down} {
		for i := range way {
			s := c.stepFrom(min(way[i].From, way[i].To))
			way[i].Note, way[i].Ops = s.note, s.docs()
		}
	}

	return p
}
