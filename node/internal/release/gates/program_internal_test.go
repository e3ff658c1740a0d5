//go:build simulation

package gates

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

const (
	mebibyte  = 1 << 20
	simStrata = 64
)

// A program models what surrounds the handlers: a route for each, and the resources of both releases. It has its
// own random numbers, so that a seed has the same calls with every program.
type program struct {
	dice

	w      *workload
	sticky bool      // each key has one client, which stays with one release
	place  []float64 // by key: the share of traffic from which its client uses the new release
	trip   time.Duration
	usage  [2]resources.Usage // old, new

	state, growth, scratch float64 // bytes: at the start, per call, and at most in use by requests
	connections            float64
	cpuPerCall, machine    float64 // seconds; how much slower the new release's machine is

	// How the new release differs.
	renamed, broken, panics int // a handler, or -1: its route has another pattern, or fails, or it panics
	stateFactor             float64
	cache, cacheCalls       float64 // bytes when full; calls that fill 63% of it
	leak, goroutineLeak     float64 // per call
	descriptorLeak          float64 // per call
	pool                    float64 // connections when full; it fills with the cache
	spin                    float64 // cores
}

func newProgram(w *workload, seed uint64) *program {
	p := &program{dice: dice{rand.New(rand.NewPCG(seed, 2))}, w: w, renamed: -1, broken: -1, panics: -1, stateFactor: 1, cacheCalls: 1}
	p.sticky, p.trip = p.chance(0.5), time.Duration(p.between(0.1, 2)*float64(time.Millisecond))
	p.state, p.growth = p.between(1, 500)*mebibyte, p.between(1, 2000)
	p.scratch, p.connections = p.between(0.5, 16)*mebibyte, p.between(5, 2000)
	p.cpuPerCall, p.machine = p.between(50e-6, 1e-3), p.between(0.7, 1.5)

	for range w.keys {
		p.place = append(p.place, p.rand.Float64())
	}

	return p
}

// evolve warms a cache and a connection pool, enlarges the state, removes a route and adds one.
func (p *program) evolve() {
	p.cache, p.cacheCalls = p.between(10, 1000)*mebibyte, p.between(2, 45)*p.w.rate
	p.stateFactor, p.renamed = p.between(1.1, 3), p.rand.IntN(len(p.w.handlers))
	p.pool = p.cache / mebibyte
}

// serve counts the request that made a call, given the share of traffic that goes to the new release.
func (p *program) serve(nodes []*simNode, share float64, c call, result outcome) {
	place := p.place[c.key]
	if !p.sticky {
		place = p.rand.Float64()
	}

	n, pattern := nodes[0], nodes[0].handlers[c.handler].Name

	if place < share {
		n = nodes[1]

		switch c.handler {
		case p.renamed:
			pattern += "/v2"
		case p.broken:
			result = failure
		}
	}

	if n.routes[pattern] == nil {
		n.routes[pattern] = paired.NewCounter()
	}

	client := uint64(place * paired.ClientGroups)

	switch counter, stratum := n.routes[pattern], segue.ShardID(c.key%simStrata); result {
	case failure:
		counter.Request(stratum, client, paired.Failed, new("status 500"))
	case declined:
		counter.Request(stratum, client, paired.Rejected, new("status 409"))
	case success:
		counter.Request(stratum, client, paired.Succeeded, nil)
		counter.Took(stratum, c.took+p.trip)
	}
}

// work counts a call on one release. The old one mirrors the calls of the new one.
func (p *program) work(isNew bool) {
	old, next := &p.usage[0].Work, &p.usage[1].Work
	if !isNew {
		old.Calls++
		old.CPU += p.cpuPerCall

		return
	}

	next.Calls++
	next.CPU += 1.3 * p.machine * p.cpuPerCall
	old.CPU += 0.3 * p.cpuPerCall
}

// read returns the readings of both releases after another second.
func (p *program) read(share float64) (readings []*TurnsResponse) {
	old, next := &p.usage[0], &p.usage[1]
	calls := next.Work.Calls

	old.Heap = p.state + p.growth*(old.Work.Calls+calls)
	next.Heap = share*p.stateFactor*old.Heap - p.cache*math.Expm1(-calls/p.cacheCalls) + p.leak*calls
	old.Connections, next.Connections = p.connections, share*p.connections
	next.Goroutines = p.goroutineLeak * calls
	next.Work.CPU += p.spin

	held := [2]float64{0, p.descriptorLeak*calls - p.pool*math.Expm1(-calls/p.cacheCalls)}
	history := float64(p.w.history)

	for i, u := range p.usage {
		u.Nodes = 1
		u.Heap += 10*mebibyte + p.scratch*p.rand.Float64()
		busy := p.between(1, p.w.rate)
		u.Goroutines += 100 + 2*u.Connections + busy
		u.Descriptors = &resources.Descriptors{Open: uint64(40 + u.Connections + busy/10 + held[i])}

		recent := resources.Work{CPU: u.Work.CPU / history, Calls: u.Work.Calls / history} // only the first is used
		readings = append(readings, &TurnsResponse{Usage: &resources.Reading{Program: fmt.Sprint(i), Usage: u, Recent: recent}})
	}

	return readings
}
