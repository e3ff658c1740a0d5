// Package order decides whether the shards or the clients of a rollout go first, and refuses a release for which neither is
// safe. See docs/internals/features.md.
package order

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/contract"
)

// maxStages is the number of stages that a rollout can have, and that fit into its note.
const maxStages = 100

// Facts are the input of [Decide].
type Facts struct {
	From, To       string // releases
	Added, Removed contract.Gap
	// Called lists the handlers and streams that the source release has called recently.
	Called []string
	Stages []uint8 // as requested
	// Surge is the target's present percentage of the nodes that it will get, or 0 if it has all. Roomy is set if those have the
	// memory for all shards.
	Surge int
	Roomy bool

	Passes  bool // the source release passes clients to the target
	Waits   bool // the rollout waits between stages
	Held    bool // an operator holds its stages, or has limited the first to chosen processes
	NoBake  bool // the source release keeps no mirrors, so no shard moves ahead of its stage
	Returns bool // the rollout is a rollback or an undo
	Exempt  bool // it must not be refused
}

// Decide returns the ordering of a rollout without its request ID, and why it must not start, or "".
func Decide(f *Facts) (o notes.Ordering, refusal string) {
	o = notes.Ordering{Adds: f.Added != nil, Removes: f.Removed != nil}

	called := contract.Gap{} // the handlers that are removed although they are in use

	for _, name := range f.Called {
		if f.Removed[name] == contract.Whole {
			called[name] = contract.Whole
		}
	}

	// Stages of their own for the clients need a wait between them.
	staged := f.Waits && 2*len(f.Stages) <= maxStages

	// A release that is being rolled back may have run too briefly to show what it calls.
	reverses := f.Returns && o.Removes

	switch {
	case o.Adds && len(called) > 0 && !f.Exempt && !f.Returns:
		return o, fmt.Sprintf("release %s adds %s, and removes %s, which is still called; keep what it removes for one more release "+
			"(if it was renamed, declare node.RenamedFrom)", f.To, brief(f.Added), brief(called))
	case !f.Passes:
	case o.Adds && len(called) == 0 && !reverses:
		o.Order = &admin.Order{First: admin.ShardsFirst, Reason: "release " + f.To + " adds " + brief(f.Added)}
		o.Stages = shardsFirst(f, staged)
	case !o.Removes, f.Held && len(f.Stages) > 1:
	case f.Surge > 0 && (!staged || (!reverses && !slices.ContainsFunc(f.Called, f.Removed.Affects))): // spare the first new nodes
	default:
		o.Order = &admin.Order{First: admin.ClientsFirst, Reason: "release " + f.To + " removes " + brief(f.Removed)}
		o.Stages = clientsFirst(f.Stages, staged)
	}

	if o.Order != nil {
		o.Added = len(o.Stages) - len(f.Stages)
	}

	return o, ""
}

// brief names the first parts of a gap.
func brief(g contract.Gap) string {
	const most, longest = 2, 80

	parts := g.Describe()
	for i := range parts {
		parts[i] = wire.Clip(parts[i], longest)
	}

	if len(parts) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(parts[:most], ", "), len(parts)-most)
	}

	return strings.Join(parts, " and ")
}
