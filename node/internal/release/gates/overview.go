package gates

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// maxListed bounds each list of an overview, so that it fits in a response.
const maxListed = 512

// An overview holds the routes and resources of both releases. It is never modified.
type overview struct {
	Routes   []paired.Route    `msgpack:"r,omitempty"`
	Unjudged []string          `msgpack:"j,omitempty"`
	Usage    resources.Summary `msgpack:"u"`
}

func (e *evaluation) overview() *overview {
	o := &overview{Usage: e.usage.Summary}

	if e.pairing.usable() {
		routes, unjudged := e.pairing.comparison.Routes(), e.pairing.comparison.Unjudged(gate.Enough)
		o.Routes, o.Unjudged = routes[:min(len(routes), maxListed)], unjudged[:min(len(unjudged), maxListed)]
	}

	return o
}

// Measurements returns the routes and resources of a rollout, or nil if this node has seen none.
func (ev *Evaluator) Measurements(revision segue.Revision) *admin.Measurements {
	var o *overview

	ev.read(revision, func(r *record) { o = r.series.last.totals.Overview })

	if o == nil || (len(o.Routes)+len(o.Unjudged) == 0 && o.Usage.New.Nodes == 0) {
		return nil
	}

	m := &admin.Measurements{NotJudged: o.Unjudged}
	for _, r := range o.Routes {
		m.Routes = append(m.Routes, admin.RouteComparison{Pattern: r.Pattern, Old: routeStats(r.Old), New: routeStats(r.New)})
	}

	if u := &o.Usage; u.New.Nodes > 0 {
		m.Resources = &admin.ResourceComparison{Before: resourceUsage(&u.Before), Old: resourceUsage(&u.Old), New: resourceUsage(&u.New)}
	}

	return m
}

func routeStats(r paired.Requests) admin.RouteStats {
	return admin.RouteStats{Requests: r.Count, Failed: r.Failed, Rejected: r.Rejected, P90MS: float64(r.P90) / float64(time.Millisecond)}
}

func resourceUsage(u *resources.Usage) admin.ResourceUsage {
	return admin.ResourceUsage{
		Nodes: int(u.Nodes), HeapBytes: uint64(u.Heap), Goroutines: uint64(u.Goroutines),
		CPUCores: u.Work.CPU, CallsPerSecond: u.Work.Calls, TimersPerSecond: u.Work.Timers,
	}
}
