package apitest

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// exampleRehearsal returns the progress and result of a rehearsal of release 2.0.0, in which two processes fail in
// different ways.
func exampleRehearsal() []admin.Rehearsal {
	result := admin.Rehearsal{
		From: "1.0.1", To: "2.0.0", Result: admin.RehearsalFailed, Seconds: 4.21, Processes: 20002, Rehearsed: 19999,
		Kinds: []admin.RehearsedKind{
			{
				Kind: "campaign", Passed: 19990, Changed: 1, Failed: 1, Ended: 2, Skipped: 1, Bytes: 21504000, Largest: 18432,
				Process: "campaign/clean-water", PauseMS: admin.PauseMS{P50: 0.31, P99: 0.92, P999: 1.9, Max: 4.5},
			},
			{
				Kind:    "sponsor",
				Parked:  7,
				Bytes:   700,
				Largest: 120,
				Process: "sponsor/ada",
				PauseMS: admin.PauseMS{P50: 0.2, P99: 0.2, P999: 0.2, Max: 0.2},
			},
		},
		Failures: []admin.RehearsalFailure{
			{
				Process: "campaign/odd",
				Class:   "transform",
				From:    2,
				To:      3,
				Op:      "turn campaignV2 into campaign",
				Reason:  "it has no currency",
			},
			{
				Process: "campaign/old",
				Class:   "changed",
				From:    2,
				To:      3,
				Field:   "Donations[3].Cents",
				Reason:  "it comes back as another state",
			},
		},
	}

	began := result
	began.Result = admin.RehearsalRuns
	began.Rehearsed = 9000
	began.Kinds = nil
	began.Failures = nil

	return []admin.Rehearsal{began, result}
}

func examplePlan(sample admin.Rehearsal) admin.Plan {
	return admin.Plan{
		From: "1.0.1", To: "2.0.0", Ready: true,
		Kinds: []admin.PlannedKind{
			{
				Kind: "campaign", From: "1.0.1", Verdict: "convert", Old: 2, New: 3, Processes: 19995,
				Notes: []string{"The total becomes one for each currency."},
				Loss:  []string{"there", "back"}, Reason: "2 -> 3, and back by 3 -> 2",
			},
			{Kind: "campaign.donate", From: "1.0.1", Verdict: "pass-through", Old: 2, New: 2, Reason: "both are at version 2"},
			{Kind: "sponsor", From: "1.0.1", Verdict: "park", Old: 1, Processes: 7, Reason: "this release does not know the kind"},
		},
		Stages: []admin.PlannedStage{{Percent: 5, Shards: 1, Processes: 2500}, {Percent: 100, Shards: 2, Processes: 17502}},
		Moves: []admin.PlannedMove{
			{From: Name(0), To: Name(3), Shards: []segue.ShardID{0, 2}, Processes: 15002},
			{From: Name(1), To: Name(4), Shards: []segue.ShardID{3}, Processes: 5000},
		},
		Heavy: []admin.HeavyProcess{
			{Process: "campaign/all-of-them", Kind: "campaign", Node: Name(1), Bytes: 9 << 20, Stays: "campaign: more than 8388608 bytes"},
			{Process: "campaign/clean-water", Kind: "campaign", Node: Name(0), Bytes: 3 << 20, PauseMS: 41.2},
		},
		Sample: &sample,
	}
}

// Plan implements [httpapi.AdminBackend].
func (b *Backend) Plan(ctx context.Context, r admin.PlanRequest) (admin.Plan, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.c.Plan, b.call(ctx, "plan %s %v", r.To, r.Stages)
}

// Rehearse implements [httpapi.AdminBackend].
func (b *Backend) Rehearse(
	ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal),
) (admin.Rehearsal, error) {
	b.mu.Lock()
	stands := slices.Clone(b.c.Rehearsal)
	err := b.call(ctx, "rehearse %s", r.To)
	b.mu.Unlock()

	if err != nil {
		return admin.Rehearsal{}, err
	}

	last := len(stands) - 1
	for _, re := range stands[:last] {
		progress(re)
	}

	return stands[last], nil
}
