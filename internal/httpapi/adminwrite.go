package httpapi

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

func (a *adminHandler) start(ctx context.Context, in *inbox[admin.StartRequest]) (admin.Rollout, error) {
	req := admin.StartRequest{BakeMS: admin.DefaultBake.Milliseconds()}
	if err := in.decode(&req); err != nil {
		return admin.Rollout{}, err
	}

	fill(&req.Actor, &req.RequestID)

	if req.MaxQuarantined != nil && req.OverBudget == "" {
		req.OverBudget = admin.OverBudgetPause
	}

	if len(req.Gates) > 0 && req.StageMS == 0 {
		req.StageMS = admin.GateTime.Milliseconds()
	}

	if len(req.Canary) > 0 && req.StageMS == 0 {
		req.StageMS = admin.StageHold
	}

	if err := checkStart(req); err != nil {
		return admin.Rollout{}, err
	}

	req.To = a.release(ctx, req.To)
	ro, err := a.b.StartRollout(ctx, req)

	return normalizeRollout(ro), err
}

// checkRelease validates the target release and the stages of a rollout.
func checkRelease(to string, stages []int) error {
	last := 0
	for _, s := range stages {
		if s <= last || s > 100 {
			return badRequest("stages %v must be increasing, between 1 and 100", stages)
		}

		last = s
	}

	switch {
	case to == "":
		return badRequest(`"to" is required: the target release`)
	case len(stages) > 0 && last != 100:
		return badRequest("stages %v must end with 100", stages)
	}

	return checkText(`"to"`, to)
}

func checkStart(r admin.StartRequest) error {
	if err := checkRelease(r.To, r.Stages); err != nil {
		return err
	}

	switch {
	case r.BakeMS < 0 || r.BakeMS > admin.MaxBake.Milliseconds():
		return badRequest(`"bake_ms" %d must be between 0 and %d (one week)`, r.BakeMS, admin.MaxBake.Milliseconds())
	case r.StageMS < admin.StageHold || r.StageMS > admin.MaxBake.Milliseconds():
		return badRequest(`"stage_ms" %d must be between 0 and %d (one week), or %d to wait for a resume`,
			r.StageMS, admin.MaxBake.Milliseconds(), admin.StageHold)
	case r.OverBudget != "" && r.MaxQuarantined == nil:
		return badRequest(`"over_budget" requires "max_quarantined"`)
	case r.OverBudget != "" && r.OverBudget != admin.OverBudgetPause && r.OverBudget != admin.OverBudgetAbort:
		return badRequest(`"over_budget" is %q, want pause or abort`, r.OverBudget)
	}

	if err := checkAccepted(r.AcceptPauseMS, r.MaxQuarantined); err != nil {
		return err
	}

	if err := checkTexts(r.Actor, r.Reason); err != nil {
		return err
	}

	return checkRequestID(`"request_id"`, r.RequestID)
}

// checkAccepted validates a rollout's limits on pauses and quarantined processes.
func checkAccepted(pauseMS int64, quarantined *int) error {
	switch {
	case pauseMS < 0 || pauseMS > admin.MaxPause.Milliseconds():
		return badRequest(`"accept_pause_ms" %d must be between 0 and %d`, pauseMS, admin.MaxPause.Milliseconds())
	case quarantined != nil && (*quarantined < 0 || *quarantined > math.MaxInt32):
		return badRequest(`"max_quarantined" %d is out of range`, *quarantined)
	}

	return nil
}

func (a *adminHandler) undo(ctx context.Context, in *inbox[admin.UndoRequest]) (admin.Rollout, error) {
	var req admin.UndoRequest
	if err := in.decode(&req); err != nil {
		return admin.Rollout{}, err
	}

	fill(&req.Actor, &req.RequestID)

	if err := checkTexts(req.Actor, req.Reason); err != nil {
		return admin.Rollout{}, err
	}

	if err := checkRequestID(`"request_id"`, req.RequestID); err != nil {
		return admin.Rollout{}, err
	}

	ro, err := a.b.UndoRollout(ctx, req)

	return normalizeRollout(ro), err
}

// named returns the revision in the path, and decodes the body into req.
func named[Req any](a *adminHandler, in *inbox[Req], req *Req) (segue.Revision, error) {
	rev, err := revision(in.r.PathValue("revision"), a.b.Rollouts())
	if err != nil {
		return 0, err
	}

	return rev, in.decode(req)
}

// abort rolls a rollout back. An undo, which is a rollout that reverses an earlier one, must be named by number
// instead of "current". Otherwise an operator who means to stop a bad release could cancel its undo by mistake.
func (a *adminHandler) abort(ctx context.Context, in *inbox[admin.AbortRequest]) (admin.Rollout, error) {
	return a.stop(ctx, in, func(ctx context.Context, revision segue.Revision, r admin.AbortRequest) (admin.Rollout, error) {
		for _, ro := range a.b.Rollouts() {
			goesOn := !ro.Phase.Ended() && ro.Phase != admin.Aborting && ro.Phase != admin.RollingBack
			if ro.Revision == revision && ro.Undoes > 0 && goesOn && in.r.PathValue("revision") == apiwire.Current {
				return admin.Rollout{}, fmt.Errorf("rollout %d undoes rollout %d: to cancel the undo and return to %s, run segue "+
					"rollout abort %d: %w",
					revision, ro.Undoes, ro.From, revision, segue.ErrRefused)
			}
		}

		return a.b.AbortRollout(ctx, revision, r)
	})
}

func (a *adminHandler) pause(ctx context.Context, in *inbox[admin.PauseRequest]) (admin.Rollout, error) {
	return a.stop(ctx, in, a.b.PauseRollout)
}

// stop pauses or aborts the rollout in the path by calling change.
func (a *adminHandler) stop(
	ctx context.Context, in *inbox[admin.AbortRequest],
	change func(ctx context.Context, revision segue.Revision, r admin.AbortRequest) (admin.Rollout, error),
) (admin.Rollout, error) {
	var req admin.AbortRequest

	rev, err := named(a, in, &req)
	if err != nil {
		return admin.Rollout{}, err
	}

	fill(&req.Actor, new(string))

	if err := checkTexts(req.Actor, req.Reason); err != nil {
		return admin.Rollout{}, err
	}

	ro, err := change(ctx, rev, req)

	return normalizeRollout(ro), err
}

func (a *adminHandler) finalize(ctx context.Context, in *inbox[none]) (admin.Rollout, error) {
	rev, err := named(a, in, &none{})
	if err != nil {
		return admin.Rollout{}, err
	}

	ro, err := a.b.FinalizeRollout(ctx, rev)

	return normalizeRollout(ro), err
}

func (a *adminHandler) resume(ctx context.Context, in *inbox[admin.ResumeRequest]) (admin.Rollout, error) {
	var req admin.ResumeRequest

	rev, err := named(a, in, &req)
	if err != nil {
		return admin.Rollout{}, err
	}

	fill(&req.Actor, &req.RequestID)

	if err := checkTexts(req.Actor, req.Reason); err != nil {
		return admin.Rollout{}, err
	}

	if err := checkRequestID(`"request_id"`, req.RequestID); err != nil {
		return admin.Rollout{}, err
	}

	ro, err := a.b.ResumeRollout(ctx, rev, req)

	return normalizeRollout(ro), err
}

// fill supplies a default actor and request ID.
func fill(actor, requestID *string) {
	if *actor == "" {
		*actor = defaultActor
	}

	if *requestID == "" {
		*requestID = segue.NewNodeID().String() // used only as a random string that is a valid request ID
	}
}

func checkTexts(actor, reason string) error {
	if err := checkText(`"actor"`, actor); err != nil {
		return err
	}

	return checkText(`"reason"`, reason)
}

func (a *adminHandler) drain(ctx context.Context, in *inbox[none]) (admin.Member, error) {
	return a.member(ctx, in, a.b.Drain)
}

func (a *adminHandler) undrain(ctx context.Context, in *inbox[none]) (admin.Member, error) {
	return a.member(ctx, in, a.b.Undrain)
}

func (a *adminHandler) leave(ctx context.Context, in *inbox[none]) (admin.Member, error) {
	return a.member(ctx, in, a.b.Leave)
}

func (a *adminHandler) forceLeave(ctx context.Context, in *inbox[none]) (admin.Member, error) {
	return a.member(ctx, in, a.b.ForceLeave)
}

// member changes the member that the path names.
func (a *adminHandler) member(
	ctx context.Context, in *inbox[none], change func(ctx context.Context, node segue.NodeID) (admin.Member, error),
) (admin.Member, error) {
	if err := in.decode(&none{}); err != nil {
		return admin.Member{}, err
	}

	id, err := findMember(a.b.Members(ctx), in.r.PathValue("node"))
	if err != nil {
		return admin.Member{}, err
	}

	m, err := change(ctx, id)

	return normalizeMember(m), err
}

// findMember returns the ID of the member with that name or ID. If several nodes have had the name, it prefers the
// live one.
func findMember(members []admin.Member, ref string) (segue.NodeID, error) {
	var found []admin.Member

	for _, m := range members {
		switch {
		case m.ID.String() == ref:
			return m.ID, nil
		case m.Node == ref:
			found = append(found, m)
		}
	}

	if len(found) > 1 {
		live := slices.DeleteFunc(slices.Clone(found), func(m admin.Member) bool {
			return m.Status != admin.StatusAlive && m.Status != admin.StatusSuspect
		})
		if len(live) > 0 {
			found = live
		}
	}

	switch len(found) {
	case 0:
		return segue.NodeID{}, problem(segue.ErrNotFound.Code(), "no member has the name or ID %q", ref)
	case 1:
		return found[0].ID, nil
	}

	return segue.NodeID{}, problem(segue.ErrRefused.Code(), "%d members are named %q: specify one by ID", len(found), ref)
}
