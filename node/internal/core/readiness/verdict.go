package readiness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// maxSiblings is the most nodes of its own release with which a joining node compares its schemas.
const maxSiblings = 3

// predecessors returns the owners whose state a node must be able to take, oldest first. For a node that needs no approval, there are
// none if every node of their releases is leaving. Owners that only hold their state count if there are no others.
//
// If the node's release already serves shards, predecessors instead returns a few other owners of that release and
// sets siblings. They still need a comparison, since two builds with the same release name can have different
// schemas. Shards on an unchecked or incompatible node do not count as served.
func predecessors(t *ownership.Table, self segue.NodeID, own ownership.Profile) (list []ownership.Member, siblings bool) {
	me, holders := t.Members[self], rights.Holders(t)
	staying := map[string]bool{}

	for _, m := range t.Members {
		staying[m.Release] = staying[m.Release] || (m.Hosting && !m.Fenced && (!m.Draining || holders[self]))
	}

	owners := map[segue.NodeID]ownership.Member{}

	for i := range t.Shards {
		if s := &t.Shards[i]; t.Live(s.Owner, s.OwnerInc) {
			owners[s.Owner] = t.Members[s.Owner]
		}
	}

	var same, others, holding []ownership.Member

	for _, m := range slices.SortedFunc(maps.Values(owners), func(a, b ownership.Member) int { return cmp.Compare(a.Inc, b.Inc) }) {
		profile := t.Profiles[m.Node]
		if m.Node == self {
			profile = own
		}

		switch {
		case holders[m.Node] && holders[self] && m.Node != self:
			holding = append(holding, m)
		case holders[m.Node]:
		case m.Release != me.Release && staying[m.Release]:
			others = append(others, m)
		case m.Release == me.Release && !profile.Unproven():
			siblings = true

			if m.Node != self && !m.Draining && !m.Suspended {
				same = append(same, m)
			}
		}
	}

	switch {
	case siblings:
		return same[:min(len(same), maxSiblings)], true
	case len(others) == 0:
		return holding, false
	}

	return others, false
}

// JudgeSample returns why a release is incompatible if most sampled processes of a kind fail a conversion step or
// a schema invariant, and otherwise "". A failing minority is tolerated, and parked when it moves: otherwise one
// process that uses a new feature would prevent a return to the older release. Failures with other causes are
// ignored, because they would occur with any release. If held is set, the owners have not read the records themselves.
func JudgeSample(sample *admin.Rehearsal, held bool) string {
	for _, k := range sample.Kinds {
		failed, example := blame(&k, sample.Failures, held)
		if passed := k.Passed + k.Changed; failed > passed {
			return fmt.Sprintf("%d of %d sampled processes of kind %s cannot move%s", failed, failed+passed, k.Kind, example)
		}
	}

	return ""
}

// blame estimates how many failures of a kind the joining release causes, from those that
// the sample lists, and describes the first.
func blame(k *admin.RehearsedKind, failures []admin.RehearsalFailure, held bool) (failed uint64, example string) {
	var listed, caused uint64

	for _, f := range failures {
		if !strings.HasPrefix(f.Process, k.Kind+"/") || f.Class == "changed" {
			continue
		}

		listed++

		// These two classes mean that the record's schema version is unknown or has another shape. The releases'
		// schemas are compatible, so the current owner cannot read such a record either.
		class := schema.Class(f.Class)
		parked := class == schema.ClassPlan || class == schema.ClassDiverged

		if held || class == schema.ClassValidate || (f.From != 0 && !parked) {
			caused++
			example = cmp.Or(example, fmt.Sprintf(", such as %s: %s: %s", f.Process, f.Class, f.Reason))
		}
	}

	if listed == 0 {
		return k.Failed, ""
	}

	return k.Failed * caused / listed, example
}

// printable replaces control characters: keys and conversion errors end up in terminals.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}

		return ' '
	}, text)
}
