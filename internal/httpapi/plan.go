package httpapi

import (
	"context"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

func (a *adminHandler) plan(ctx context.Context, in *inbox[admin.PlanRequest]) (admin.Plan, error) {
	var req admin.PlanRequest
	if err := in.decode(&req); err != nil {
		return admin.Plan{}, err
	}

	if err := checkRelease(req.To, req.Stages); err != nil {
		return admin.Plan{}, err
	}

	if err := checkAccepted(req.AcceptPauseMS, req.MaxQuarantined); err != nil {
		return admin.Plan{}, err
	}

	req.To = a.release(ctx, req.To)
	p, err := a.b.Plan(ctx, req)

	if p.Sample != nil && ReadOnly(ctx) {
		for i := range p.Sample.Failures {
			p.Sample.Failures[i].Reason = scrub.Withheld
		}
	}

	return normalizePlan(p), err
}

// normalizePlan returns p without null lists.
func normalizePlan(p admin.Plan) admin.Plan {
	p.Refusals = list(p.Refusals)
	p.Stages = list(p.Stages)
	p.Moves = list(p.Moves)
	p.Heavy = list(p.Heavy)

	kinds := make([]admin.PlannedKind, len(p.Kinds))
	for i, k := range p.Kinds {
		k.Notes, k.Loss = list(k.Notes), list(k.Loss)
		kinds[i] = k
	}

	p.Kinds = kinds

	if p.Sample != nil {
		sample := normalizeRehearsal(*p.Sample)
		p.Sample = &sample
	}

	return p
}
