package gates

import (
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// These bound an overview, so that it fits in a response.
const (
	maxListed    = 512
	maxExplained = 16
)

// An overview holds the entry points and resources of both releases. It is never modified.
type overview struct {
	Routes   []paired.Summary  `msgpack:"r,omitempty"` // named by their patterns
	Unjudged []string          `msgpack:"j,omitempty"`
	Usage    resources.Summary `msgpack:"u"`

	Entries  []judgedEntry `msgpack:"e,omitempty"` // in the order of entryStatuses
	Coverage string        `msgpack:"c,omitempty"`
	Judged   int           `msgpack:"n,omitempty"`
}

type judgedEntry struct {
	Runs   paired.Summary    `msgpack:"r"`
	Status admin.EntryStatus `msgpack:"s"`
	Why    string            `msgpack:"w,omitempty"`
}

var entryStatuses = []admin.EntryStatus{
	admin.EntryPanicked, admin.EntryHung, admin.EntryFailed, admin.EntrySlow,
	admin.EntrySuspect, admin.EntryIntended, admin.EntryPassed, admin.EntryNotJudged,
}

var statusOfCause = map[paired.Cause]admin.EntryStatus{
	paired.Panics: admin.EntryPanicked, paired.Hangs: admin.EntryHung, paired.Failures: admin.EntryFailed,
	paired.Rejections: admin.EntryFailed, paired.Slowness: admin.EntrySlow,
}

func rank(s admin.EntryStatus) int { return slices.Index(entryStatuses, s) }

func (e *evaluation) overview() *overview {
	o := &overview{Usage: e.usage.Summary}
	if !e.pairing.usable() {
		return o
	}

	routes := e.pairing.comparison.Routes()
	o.Routes = routes[:min(len(routes), maxListed)]

	summaries := e.pairing.comparison.Summaries()
	o.Coverage, o.Judged = paired.Coverage(summaries)

	for i := range summaries {
		s := summaries[i]
		o.Entries = append(o.Entries, e.judgeEntry(&s))

		if o.Entries[i].Status == admin.EntryNotJudged && len(o.Unjudged) < maxListed {
			o.Unjudged = append(o.Unjudged, paired.Display(s.Name))
		}
	}

	slices.SortStableFunc(o.Entries, func(a, b judgedEntry) int { return cmp.Compare(rank(a.Status), rank(b.Status)) })
	o.Entries = o.Entries[:min(len(o.Entries), maxListed)]

	for i := maxExplained; i < len(o.Entries); i++ {
		o.Entries[i].Why = ""
	}

	return o
}

// judgeEntry returns the worst that any gate has found of an entry point.
func (e *evaluation) judgeEntry(s *paired.Summary) judgedEntry {
	j := judgedEntry{Runs: *s, Status: admin.EntryNotJudged}

	if e.pairing.waivers.Of(s.Name) != paired.NoWaiver {
		j.Status = admin.EntryIntended
	} else if s.Judged() {
		j.Status = admin.EntryPassed
	}

	for i := range e.found {
		for _, f := range e.found[i].entries {
			status := admin.EntrySuspect
			if f.Status >= paired.Proven && e.failed(i) {
				status = statusOfCause[f.Cause]
			}

			if f.Name == s.Name && rank(status) < rank(j.Status) {
				j.Status, j.Why = status, f.Why
			}
		}
	}

	return j
}

// Judged reports whether the gates of a rollout have judged an entry point. Without a comparison of entry points, a pass counts as that.
func (ev *Evaluator) Judged(revision segue.Revision) (judged bool) {
	ev.read(revision, func(r *record) {
		judged = r.judgement.Verdict == gate.Pass

		if o := r.series.last.totals.Overview; o != nil && o.Coverage != "" {
			judged = o.Judged > 0
		}
	})

	return judged
}

// Visited reports whether clients have used a route of the old release. Health checks do not count.
func (ev *Evaluator) Visited(revision segue.Revision) (visited bool) {
	ev.read(revision, func(r *record) {
		o := r.series.last.totals.Overview
		visited = o != nil && slices.ContainsFunc(o.Entries, func(e judgedEntry) bool {
			class, _ := paired.ParseName(e.Runs.Name)

			return (class == paired.Route || class == paired.RPC) && e.Runs.Old.Count > 0
		})
	})

	return visited
}

// Measurements returns the entry points and resources of a rollout, or nil if this node has seen none.
func (ev *Evaluator) Measurements(revision segue.Revision) *admin.Measurements {
	var o *overview

	ev.read(revision, func(r *record) { o = r.series.last.totals.Overview })

	if o == nil || (len(o.Entries) == 0 && o.Usage.New.Nodes == 0) {
		return nil
	}

	m := &admin.Measurements{NotJudged: o.Unjudged, Coverage: o.Coverage}

	for i := range o.Entries {
		e := &o.Entries[i]
		m.EntryPoints = append(m.EntryPoints, admin.EntryPoint{
			Name: paired.Display(e.Runs.Name), Status: e.Status, Why: e.Why, Old: routeStats(e.Runs.Old), New: routeStats(e.Runs.New),
		})
	}

	for _, r := range o.Routes {
		m.Routes = append(m.Routes, admin.RouteComparison{Pattern: r.Name, Old: routeStats(r.Old), New: routeStats(r.New)})
	}

	if u := &o.Usage; u.New.Nodes > 0 {
		m.Resources = &admin.ResourceComparison{Before: resourceUsage(&u.Before), Old: resourceUsage(&u.Old), New: resourceUsage(&u.New)}
	}

	return m
}

func routeStats(r paired.Requests) admin.RouteStats {
	return admin.RouteStats{
		Requests: r.Count, Failed: r.Failed, Rejected: r.Rejected, Unusual: r.Unusual, P90MS: float64(r.P90) / float64(time.Millisecond),
	}
}

func resourceUsage(u *resources.Usage) admin.ResourceUsage {
	usage := admin.ResourceUsage{
		Nodes: int(u.Nodes), HeapBytes: uint64(u.Heap), Goroutines: uint64(u.Goroutines),
		CPUCores: u.Work.CPU, CallsPerSecond: u.Work.Calls, TimersPerSecond: u.Work.Timers,
	}
	if u.Descriptors != nil {
		usage.FileDescriptors = new(u.Descriptors.Open)
	}

	return usage
}
