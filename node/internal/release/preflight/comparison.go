package preflight

import (
	"cmp"
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// OpCompare is answered by [Checker.ServeCompare].
const OpCompare = peer.Op[CompareRequest, CompareResponse](peer.MethodCompare)

// ServeCompare reports how each schema is converted between this node and another.
func (pf *Checker) ServeCompare(ctx context.Context, q *CompareRequest) (*CompareResponse, error) {
	list, err := pf.Peers.ManifestsOf(ctx, q.With)
	if err != nil {
		return nil, err
	}

	a := &CompareResponse{}

	for _, p := range pf.Registry.Compare(list) {
		c := comparison{Kind: p.Kind, Verdict: p.Verdict, Own: p.LocalHead, Other: p.PeerHead, Reason: p.Reason}

		c.Known = p.Converter == schema.Local
		if c.Known {
			c.LossIn, c.LossOut = p.Up.Loss(), p.Down.Loss()
			for _, hop := range p.Up {
				c.Notes = append(c.Notes, hop.Note)
			}
		}

		a.Plans = append(a.Plans, c)
	}

	return a, nil
}

// plannedKinds describes the conversion of every schema from each old release to the release of next. One node
// represents each release; incompatibilities of other nodes appear among the plan's refusals.
func (pf *Checker) plannedKinds(
	ctx context.Context, old []ownership.Member, next ownership.Member, counts census,
) ([]admin.PlannedKind, error) {
	var list []admin.PlannedKind

	seen := map[string]bool{}

	for _, m := range old {
		if seen[m.Release] {
			continue
		}

		answer, err := askSource(ctx, pf, m.Node, func() (*[]admin.PlannedKind, error) {
			kinds, err := pf.compared(ctx, m, next)

			return &kinds, err
		})
		if err != nil {
			return nil, err
		}

		kinds := *answer
		seen[m.Release] = len(kinds) > 0

		processes := pf.ofRelease(counts, m.Release)
		for i := range kinds {
			kinds[i].Processes = processes[kinds[i].Kind]
		}

		list = append(list, kinds...)
	}

	slices.SortStableFunc(list, func(a, b admin.PlannedKind) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.From, b.From))
	})

	return list, nil
}

// compared merges the comparisons of two nodes, because each knows only the steps of its own release.
func (pf *Checker) compared(ctx context.Context, old, next ownership.Member) ([]admin.PlannedKind, error) {
	theirs, err := OpCompare.Ask(ctx, pf.Peers, next.Node, &CompareRequest{With: old.Node})
	if err != nil {
		return nil, err
	}

	ours, err := OpCompare.Ask(ctx, pf.Peers, old.Node, &CompareRequest{With: next.Node})
	if err != nil {
		return nil, err
	}

	known := map[string]comparison{}

	for _, c := range ours.Plans {
		if c.Known {
			known[c.Kind] = c
		}
	}

	list := make([]admin.PlannedKind, 0, len(theirs.Plans))

	for _, c := range theirs.Plans {
		there, back := c.LossIn, c.LossOut
		k := admin.PlannedKind{
			Kind: c.Kind, From: old.Release, Verdict: string(c.Verdict),
			Old: uint32(c.Other), New: uint32(c.Own), Notes: c.Notes, Reason: c.Reason,
		}

		if o, ok := known[c.Kind]; ok {
			there = o.LossOut
			back = o.LossIn
			k.Notes = o.Notes
		}

		if there {
			k.Loss = append(k.Loss, "there")
		}

		if back {
			k.Loss = append(k.Loss, "back")
		}

		list = append(list, k)
	}

	return list, nil
}

// CompareRequest asks a node to compare its schemas with those of another.
type CompareRequest struct {
	With segue.NodeID `msgpack:"w"`
}

// CompareResponse has one comparison for each schema.
type CompareResponse struct {
	Plans []comparison `msgpack:"p"`
}

// A comparison is a [schema.Plan] as the responding node sees it. That node has no details of the conversions that
// the other node performs.
type comparison struct {
	Kind    string         `msgpack:"k"`
	Verdict schema.Verdict `msgpack:"v"`
	Own     schema.Version `msgpack:"o"` // the responding node's version; 0 if it lacks the schema
	Other   schema.Version `msgpack:"t"` // the other node's version; 0 if it lacks the schema
	Known   bool           `msgpack:"n"` // the responding node converts, so the next three fields are set
	Notes   []string       `msgpack:"e"` // descriptions of the steps, in order of version
	LossIn  bool           `msgpack:"i"` // conversion from the other node may lose data
	LossOut bool           `msgpack:"u"` // conversion to the other node may lose data
	Reason  string         `msgpack:"r"`
}
