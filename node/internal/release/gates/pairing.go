package gates

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// A pairing feeds the members' counters to the [paired.Comparison] of one rollout, which compares each shard's
// handler runs on the new release with its baseline: its runs on the old release. It is unrelated to the pairing
// of mirrors.
type pairing struct {
	revision segue.Revision
	ask      runsSource

	last        map[segue.Incarnation]paired.Reading
	seeded      bool // a baseline has arrived, from an old node or from another evaluating node
	unsupported bool // a member runs Segue 0.3.0 or earlier, which does not count runs by shard

	mu         sync.Mutex // held by [Evaluator.Run] to change the comparison, and by other goroutines to read it
	comparison paired.Comparison
}

func newPairing(revision segue.Revision, ask runsSource) *pairing {
	return &pairing{revision: revision, ask: ask, last: map[segue.Incarnation]paired.Reading{}}
}

// usable reports whether the comparison has data of both releases. Otherwise the gates compare the releases'
// totals over all shards.
func (p *pairing) usable() bool { return p != nil && p.seeded && !p.unsupported }

// A report holds the readings of one member. Both are nil if it did not respond.
type report struct{ history, total paired.Reading }

// sample adds what the members have run since their last readings.
func (p *pairing) sample(ctx context.Context, ro *ownership.Rollout, members []member) {
	if p.unsupported {
		return
	}

	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.Release != ro.From && m.Release != ro.To })
	reports, err := peer.All(ctx, members, func(ctx context.Context, _ int, m member) (report, error) {
		return p.fetch(ctx, m.Node, m.Release == ro.From && p.last[m.Inc] == nil)
	})
	p.unsupported = errors.Is(err, segue.ErrUnsupported)

	increase := map[string]paired.Reading{ro.From: {}, ro.To: {}}
	history := paired.Reading{}

	for i, m := range members {
		r := reports[i]
		if r.total == nil {
			continue
		}

		if last := p.last[m.Inc]; last != nil {
			increase[m.Release].AddIncrease(last, r.total)
		}

		history.AddIncrease(nil, r.history)
		p.last[m.Inc] = r.total
	}

	p.seed(history)

	maps.DeleteFunc(p.last, func(inc segue.Incarnation, _ paired.Reading) bool {
		return !slices.ContainsFunc(members, func(m member) bool { return m.Inc == inc })
	})

	controlled := slices.ContainsFunc(members, func(m member) bool { return m.owner && m.Release == ro.From })

	p.mu.Lock()
	defer p.mu.Unlock()

	p.comparison.Advance(increase[ro.From], increase[ro.To], !controlled)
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

func (p *pairing) seed(history paired.Reading) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.comparison.Seed(history)
	p.seeded = p.seeded || len(history) > 0
}

// copyBaseline fetches the baseline from the evaluating node, so that this one can take over after the old
// nodes have left. It reports false if the request should be repeated.
func (p *pairing) copyBaseline(ctx context.Context, from segue.NodeID) bool {
	history, err := p.ask.read(ctx, from, RunsRequest{Span: baselineOfRollout, Revision: p.revision, Routes: true})
	p.seed(history)

	return len(history) > 0 || errors.Is(err, segue.ErrUnsupported)
}

// baseline returns the baseline of a rollout, or nil if p has none. Any goroutine may call it.
func (p *pairing) baseline(revision segue.Revision) paired.Reading {
	if p == nil || p.revision != revision {
		return nil
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.seeded {
		return nil
	}

	return p.comparison.Baseline()
}

// judge evaluates an errors or latency gate.
func (p *pairing) judge(g gate.Gate, o *gate.Observation) finding {
	var (
		status paired.Status
		why    string
	)

	if rise, factor := g.Limits(); factor > 0 {
		status, why = p.comparison.Latency(factor, paired.Contention{Most: o.Contention(0.9), Tail: o.Contention(0.999)})
	} else {
		status, why = p.comparison.Errors(rise)
	}

	why = g.String() + ": " + why

	switch former, next := p.comparison.Totals(); {
	case status >= paired.Proven:
		return finding{verdict: gate.Fail, why: why, final: status == paired.Final}
	case status == paired.Suspected:
		return finding{why: why + "; not confirmed yet"}
	case next.Runs() < gate.Enough:
		return finding{why: g.String() + ": " + wiretext.TooFewTurns("new", next.Runs(), gate.Enough), idle: true}
	case former.Runs() < gate.Enough:
		return finding{why: g.String() + ": " + wiretext.TooFewTurns("old", former.Runs(), gate.Enough), idle: true}
	}

	return finding{verdict: gate.Pass, why: why + caveat(p.comparison.Unjudged(gate.Enough))}
}

// caveat names the first few handlers and routes that a pass does not cover.
func caveat(unjudged []string) string {
	const shown = 4

	if len(unjudged) == 0 {
		return ""
	}

	text := "; too few runs to judge " + strings.Join(unjudged[:min(len(unjudged), shown)], ", ")
	if len(unjudged) > shown {
		text += fmt.Sprintf(" and %d more", len(unjudged)-shown)
	}

	return text
}
