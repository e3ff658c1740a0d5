package gates

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// A pairing feeds the members' counters to the [paired.Comparison] of one rollout, which compares each entry point's
// runs on the new release with its baseline: its runs on the old release. It is unrelated to the pairing
// of mirrors.
type pairing struct {
	revision segue.Revision
	ask      runsSource

	last     map[segue.Incarnation]paired.Reading
	seeded   bool // a baseline has arrived, from an old node or from another evaluating node
	stage    paired.Stage
	delayed  bool // calls have waited for their shards since the last sample
	waivers  paired.Waivers
	declared map[string][]Declaration // by release
	added    []string                 // the handlers that only the new release has
	endings  endsSampler

	mu         sync.Mutex // held by [Evaluator.Run] to change the comparison, and by other goroutines to read it
	comparison paired.Comparison
	files      routestats.Files // of the old release
}

func newPairing(revision segue.Revision, ask runsSource) *pairing {
	return &pairing{revision: revision, ask: ask, last: map[segue.Incarnation]paired.Reading{}, declared: map[string][]Declaration{}}
}

// usable reports whether the comparison has data of both releases.
func (p *pairing) usable() bool { return p != nil && p.seeded }

// A report holds the readings of one member. Both are empty if it did not respond.
type report struct{ history, total reading }

// sample adds what the members have run since their last readings.
func (p *pairing) sample(ctx context.Context, ro *ownership.Rollout, members []member, inPhase time.Duration) {
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.Release != ro.From && m.Release != ro.To })
	reports, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m member) (report, error) {
		return p.fetch(ctx, m.Node, m.Release == ro.From && p.last[m.Inc] == nil)
	})

	increase := map[string]paired.Reading{ro.From: {}, ro.To: {}}
	history := reading{runs: paired.Reading{}}

	for i, m := range members {
		r := reports[i]
		if r.total.runs == nil {
			continue
		}

		if last := p.last[m.Inc]; last != nil {
			increase[m.Release].AddIncrease(last, r.total.runs)
		}

		history.runs.AddIncrease(nil, r.history.runs)
		history.files = history.files.Union(r.history.files)
		p.last[m.Inc] = r.total.runs
		p.declared[m.Release] = r.total.declared
	}

	p.seed(history)

	if ro.Undoes == 0 { // an undo may return to a release that rightly ends more
		p.endings.sample(ro, members, reports)
	}

	if p.delayed {
		increase[ro.To].ForgetDurations()
	}

	maps.DeleteFunc(p.last, func(inc segue.Incarnation, _ paired.Reading) bool {
		return !slices.ContainsFunc(members, func(m member) bool { return m.Inc == inc })
	})

	p.stage = progressOf(ro, inPhase)
	p.stage.Alone = !slices.ContainsFunc(members, func(m member) bool { return m.owner && m.Release == ro.From })

	p.mu.Lock()
	defer p.mu.Unlock()

	p.comparison.Advance(increase[ro.From], increase[ro.To], p.stage)
}

func (p *pairing) fetch(ctx context.Context, node segue.NodeID, withHistory bool) (r report, err error) {
	if withHistory {
		r.history, err = p.ask.read(ctx, node, RunsRequest{Span: recently, Routes: true})
	}

	if err == nil {
		r.total, err = p.ask.read(ctx, node, RunsRequest{Span: sinceStart, Routes: true})
	}

	return r, err
}

func (p *pairing) seed(history reading) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.comparison.Seed(history.runs)
	p.files = p.files.Union(history.files)
	p.seeded = p.seeded || len(history.runs) > 0
}

// copyBaseline fetches the baseline from the evaluating node, so that this one can take over after the old
// nodes have left. It reports false if the request should be repeated.
func (p *pairing) copyBaseline(ctx context.Context, from segue.NodeID) bool {
	history, _ := p.ask.read(ctx, from, RunsRequest{Span: baselineOfRollout, Revision: p.revision, Routes: true})
	p.seed(history)

	return len(history.runs) > 0
}

// baseline returns the baseline of a rollout, which is empty if p has none. Any goroutine may call it.
func (p *pairing) baseline(revision segue.Revision) reading {
	if p == nil || p.revision != revision {
		return reading{}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.seeded {
		return reading{}
	}

	return reading{runs: p.comparison.Baseline(), files: p.files}
}

// inherit takes over what the evaluating node has seen of the new release, in case this node succeeds it.
func (p *pairing) inherit(o *overview) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i := range o.Entries {
		p.comparison.Inherit(&o.Entries[i].Runs)
	}
}
