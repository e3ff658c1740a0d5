package preflight

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// A plan rehearses for sampleTime at each owner, in requests of sampleSlice each.
const (
	sampleTime  = 300 * time.Millisecond
	sampleSlice = 50 * time.Millisecond
)

// Plan predicts the moves, conversions, costs and refusals of a rollout.
func (pf *Checker) Plan(ctx context.Context, r admin.PlanRequest) (admin.Plan, error) {
	from, legs, err := pf.forecast(ctx, r.To, r.Stages)
	if err != nil {
		return admin.Plan{}, err
	}

	counts, err := pf.countAll(ctx)
	if err != nil {
		return admin.Plan{}, err
	}

	old, next := pf.Peers.SplitByRelease(r.To)
	if len(next) == 0 {
		return admin.Plan{}, fmt.Errorf("the last node of release %q has left; start one and retry: %w", r.To, segue.ErrNotFound)
	}

	problems, err := pf.compareAll(ctx, old, next, r.AcceptRestart)
	if err != nil {
		return admin.Plan{}, err
	}

	p := admin.Plan{From: from, To: r.To, Ready: len(problems) == 0}
	p.Warnings = pf.Warnings(ctx, from, r.To)

	for _, problem := range problems {
		p.Refusals = append(p.Refusals, problem.Error())
	}

	p.Kinds, err = pf.plannedKinds(ctx, old, next[0], counts)
	if err != nil {
		return admin.Plan{}, err
	}

	p.Warnings = append(p.Warnings, restartWarnings(p.Kinds)...)

	pf.planOptions(&p)
	pf.planStages(ctx, &p, legs, counts, r.AcceptRestart)

	p.Heavy, err = pf.oversizedProcesses(ctx, r.To)
	if err != nil {
		return admin.Plan{}, err
	}

	moves := movesOf(legs)
	p.Moves = pf.plannedMoves(moves, counts)

	if p.Ready {
		sample := pf.sample(ctx, from, r.To, moves, counts)
		forecast, warnings := pf.predict(ctx, moves, counts)
		p.Sample = &sample
		p.Forecast = forecast
		p.Warnings = append(p.Warnings, warnings...)
	}

	for _, err := range accepted(p.Heavy, time.Duration(r.AcceptPauseMS)*time.Millisecond, r.MaxQuarantined) {
		p.Ready, p.Refusals = false, append(p.Refusals, err.Error())
	}

	return p, nil
}

// planStages adds the stages of a rollout that waits between them, with their order.
func (pf *Checker) planStages(ctx context.Context, p *admin.Plan, legs []rollout.Leg, counts census, restart []string) {
	start := ownership.RolloutStart{From: p.From, To: p.To, StageTime: rollout.MaxStageTime}
	moves := map[uint8][]ownership.Move{}

	for _, leg := range legs {
		start.Stages, moves[leg.Percent] = append(start.Stages, leg.Percent), leg.Moves
	}

	o, refusal := pf.Order.Plan(ctx, &start, 0, false, restart)
	if refusal != "" {
		p.Ready, p.Refusals = false, append(p.Refusals, refusal)
	}

	p.Order = o.Order
	if o.Order == nil {
		for _, percent := range start.Stages {
			o.Stages = append(o.Stages, notes.Stage{Shards: percent})
		}
	}

	for _, s := range o.Stages {
		p.Stages = append(p.Stages, admin.PlannedStage{
			Percent: int(s.Shards), ClientPercent: int(s.Clients), Shards: len(moves[s.Shards]), Processes: counts.of(moves[s.Shards]),
		})

		delete(moves, s.Shards)
	}
}

// plannedMoves summarizes moves by source and target.
func (pf *Checker) plannedMoves(moves []ownership.Move, counts census) []admin.PlannedMove {
	var list []admin.PlannedMove

	for w, moves := range pf.routes(moves) {
		p := admin.PlannedMove{From: pf.Peers.NameOf(w.from), To: pf.Peers.NameOf(w.to), Processes: counts.of(moves)}
		for _, m := range moves {
			p.Shards = append(p.Shards, m.Shard)
		}

		slices.Sort(p.Shards)
		list = append(list, p)
	}

	slices.SortFunc(list, func(a, b admin.PlannedMove) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})

	return list
}

// sample rehearses random shards for sampleTime.
func (pf *Checker) sample(ctx context.Context, from, to string, moves []ownership.Move, counts census) admin.Rehearsal {
	moves = slices.Clone(moves)
	rand.Shuffle(len(moves), func(i, j int) { moves[i], moves[j] = moves[j], moves[i] })

	x := pf.newRehearsal(from, to)
	x.slice, x.until = sampleSlice, time.Now().Add(sampleTime)
	x.report.Processes = counts.of(moves)
	x.run(ctx, moves)

	return x.judged()
}
