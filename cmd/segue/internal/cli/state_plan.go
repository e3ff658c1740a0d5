package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

// A statePlan describes how one kind is converted in a rollout and in its rollback.
type statePlan struct {
	Kind    string         `json:"kind"`
	Verdict schema.Verdict `json:"verdict"`
	Refused bool           `json:"refused"` // this kind would keep the rollout from starting
	Old     schema.Version `json:"old,omitempty"`
	New     schema.Version `json:"new,omitempty"`
	Reason  string         `json:"reason"`
	// Rollout and Rollback are the steps in each direction. They are empty if no conversion is needed or possible.
	Rollout  []stateHop `json:"rollout,omitempty"`
	Rollback []stateHop `json:"rollback,omitempty"`
}

type stateHop struct {
	From schema.Version `json:"from"`
	To   schema.Version `json:"to"`
	Note string         `json:"note"`
	Ops  []string       `json:"ops,omitempty"`
	Lose bool           `json:"may_lose"` // the step may drop information in this direction
}

func newStatePlan(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "plan OLD NEW",
		Short: "Check two state.lock files for rollout and rollback compatibility",
		Long: "Run the schema check of a rollout from OLD to NEW offline. MAY LOSE IN names the directions in which\n" +
			"a conversion may drop information; a state keeps it as residue. Exits with 3 if the rollout would be\n" +
			"refused.",
		Example: "  segue state plan <(git show v1.0.1:state.lock) state.lock\n  segue state plan old.lock new.lock -o json",
		Args:    cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			old, err := readLock(args[0])
			if err != nil {
				return err
			}

			next, err := readLock(args[1])
			if err != nil {
				return err
			}

			return a.statePlan(lock.Plans(old, next))
		},
	}
}

func (a *app) statePlan(found []schema.Plan) error {
	plans := make([]statePlan, 0, len(found))
	for _, p := range found {
		plans = append(plans, planOf(p))
	}

	if err := a.Print(plans, func() string { return planTable(plans).Text(a.Printer) }); err != nil {
		return err
	}

	refused := slices.DeleteFunc(slices.Clone(plans), func(p statePlan) bool { return !p.Refused })
	if len(refused) == 0 {
		return nil
	}

	names := make([]string, len(refused))
	for i, p := range refused {
		names[i] = p.Kind
	}

	return &exitError{code: exitRefused, err: fmt.Errorf("the rollout would be refused because of %s", strings.Join(names, ", "))}
}

func planOf(p schema.Plan) statePlan {
	there, back := p.Up, p.Down
	if p.LocalHead > p.PeerHead {
		there, back = back, there
	}

	return statePlan{
		Kind: p.Kind, Verdict: p.Verdict, Refused: p.Refused() || p.NeedsAcceptance(), Old: p.LocalHead, New: p.PeerHead,
		Reason:  strings.NewReplacer("this release", "OLD", "the peer", "NEW").Replace(p.Reason),
		Rollout: hopsOf(there), Rollback: hopsOf(back),
	}
}

func hopsOf(way schema.Path) []stateHop {
	var hops []stateHop

	for _, h := range way {
		hop := stateHop{From: h.From, To: h.To, Note: h.Note, Lose: schema.Path{h}.Loss()}
		for _, op := range h.Ops {
			hop.Ops = append(hop.Ops, op.Text)
		}

		hops = append(hops, hop)
	}

	return hops
}

func planTable(plans []statePlan) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "KIND"},
		{Name: "OLD", Right: true},
		{Name: "NEW", Right: true},
		{Name: "VERDICT", Paint: render.PaintWord},
		{Name: "MAY LOSE IN"},
		{Name: "REASON"},
	}}

	for _, p := range plans {
		var losing []string

		loses := func(h stateHop) bool { return h.Lose }
		if slices.ContainsFunc(p.Rollout, loses) {
			losing = append(losing, "rollout")
		}

		if slices.ContainsFunc(p.Rollback, loses) {
			losing = append(losing, "rollback")
		}

		t.Add(p.Kind, render.Number(uint64(p.Old)), render.Number(uint64(p.New)), string(p.Verdict), strings.Join(losing, ", "), p.Reason)
	}

	return t
}
