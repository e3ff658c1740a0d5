package admission

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff/schema"
)

// predecessors returns the owners whose state a node must be able to take. There are none
// if its release already serves shards, or if every node of their releases is leaving.
// Shards that were parked at an incompatible node do not count as served.
func predecessors(t *ownership.Table, self segue.NodeID, own ownership.Profile) []ownership.Member {
	staying := map[string]bool{}

	for _, m := range t.Members {
		staying[m.Release] = staying[m.Release] || m.Hosting && !m.Fenced && !m.Draining
	}

	owners := map[segue.NodeID]ownership.Member{}

	for i := range t.Shards {
		if s := &t.Shards[i]; t.Live(s.Owner, s.OwnerInc) {
			owners[s.Owner] = t.Members[s.Owner]
		}
	}

	for id, m := range owners {
		profile := t.Profiles[id]
		if id == self {
			profile = own
		}

		same := m.Release == t.Members[self].Release
		if same && !profile.Unproven() {
			return nil
		}

		if same || !staying[m.Release] {
			delete(owners, id)
		}
	}

	return slices.SortedFunc(maps.Values(owners), func(a, b ownership.Member) int { return cmp.Compare(a.Inc, b.Inc) })
}

// JudgeSample returns a reason if most sampled processes of a kind fail a step or an invariant.
// A minority is parked instead: blocking on it would prevent a rollback as soon as one
// process uses a new feature. Other failures would occur with any release.
func JudgeSample(sample *admin.Rehearsal) string {
	for _, k := range sample.Kinds {
		failed, example := blame(&k, sample.Failures)
		if passed := k.Passed + k.Changed; failed > passed {
			return fmt.Sprintf("%d of %d sampled processes of kind %s cannot move%s", failed, failed+passed, k.Kind, example)
		}
	}

	return ""
}

// blame estimates how many failures of a kind the joining release causes, from those that
// the sample lists, and describes the first.
func blame(k *admin.RehearsedKind, failures []admin.RehearsalFailure) (failed uint64, example string) {
	var listed, caused uint64

	for _, f := range failures {
		if !strings.HasPrefix(f.Process, k.Kind+"/") || f.Class == "changed" {
			continue
		}

		listed++

		// The schemas are compatible, so a record in an unknown format is parked already.
		class := schema.Class(f.Class)
		parked := class == schema.ClassPlan || class == schema.ClassDiverged

		if class == schema.ClassValidate || f.From != 0 && !parked {
			caused++
			example = cmp.Or(example, fmt.Sprintf(", such as %s: %s: %s", f.Process, f.Class, f.Reason))
		}
	}

	if listed == 0 {
		return k.Failed, ""
	}

	return k.Failed * caused / listed, example
}

// printable replaces control characters: keys and transformer errors end up in terminals.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}

		return ' '
	}, text)
}
