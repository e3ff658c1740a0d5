//go:build scenarios

package swarm_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/probe"
	"github.com/segue-cluster/segue/node"
)

// A column of the reach table is a condition of a process, or a fault that interrupts a way into service. The rows are the
// ways: the paths by which state enters service on a node (see [probe.Way]).
type column string

const (
	ordinary    column = "ordinary"
	quarantined column = "quarantined"
	parked      column = "parked"
	poisoned    column = "poisoned"
	hung        column = "hung"
	passive     column = "passive"
	inBlock     column = "in a block"
	halfMoved   column = "half moved"
	lost        column = "lost"
	acrossMajor column = "major"

	undisturbed column = ""
	byKill      column = "killed"
	byStop      column = "stopped"
	earlyFault  column = "early fault" // strikes before the way is taken; not counted, as it may prevent the way or end the condition
)

var (
	conditions    = []column{ordinary, quarantined, parked, poisoned, hung, passive, inBlock, halfMoved, lost, acrossMajor}
	interruptions = []column{undisturbed, byKill, byStop, earlyFault, earlyFault}
	columns       = append(slices.Clone(conditions), byKill, byStop)
)

type cell struct {
	way    probe.Way
	column column
}

// impossible returns why no seed can reach the cell, or "".
func (c cell) impossible() string {
	switch {
	case c.way == probe.FirstPlacement && slices.Contains(conditions[1:], c.column):
		return "a shard has no process before its first placement"
	case c == cell{probe.Standby, halfMoved}:
		return "a standby exists only while its shard has no open session"
	case c == cell{probe.FormerMirror, halfMoved}:
		return "a mirror's disk does not count as a copy once a session of its shard has opened"
	}

	return ""
}

// A route is the scenario of one seed of TestReach. The seed's position in the cycle selects the way, the condition and the
// interruption; the other settings are drawn at random.
type route struct {
	plan

	way          way
	condition    column
	interruption column
}

func (r route) String() string {
	return fmt.Sprintf("seed %d: %s/%s/%s; store %s, mirrors %v, latency %v",
		r.seed, r.way.name, r.condition, r.interruption, r.release.storage, r.Mirrors, r.Latency)
}

// routes returns the cycle that the seeds run through: every possible combination of way, condition and interruption.
func routes() (all []route) {
	for _, interruption := range interruptions {
		for _, w := range ways() {
			for _, c := range conditions {
				if (cell{w.name, c}).impossible() == "" {
					all = append(all, route{way: w, condition: c, interruption: interruption})
				}
			}
		}
	}

	return all
}

func drawRoute(cycle []route, seed uint64) route {
	r := rand.New(rand.NewPCG(seed, 0))
	rt := cycle[(seed-1)%uint64(len(cycle))]

	rt.seed = seed
	rt.release = release{version: 2, faulty: true, storage: pick(r, rt.way.stores...)}
	rt.features = features{
		Shards: 1, Level: node.DurabilitySync, Checkpoint: true, Mirrors: chance(r, rt.way.mirrors), Evolution: drawEvolution(seed),
		MirrorAll: drawMirrorAll(seed),
		Passivate: rt.condition == passive || rt.way.name == probe.PassiveFetch, Latency: pick(r, time.Millisecond, 10*time.Millisecond),
	}

	if rt.interruption == earlyFault && (rt.way.name == probe.Commit || rt.way.name == probe.TargetRecovery) {
		rt.Shards = 2 // a target that already owns a shard writes a checkpoint when it stops
	}

	if rt.way.name == probe.QuarantineEnds && (rt.condition == quarantined || rt.condition == acrossMajor) {
		rt.Mirrors = false // the second node that the condition adds would become the mirror, and prolong every quarantine
	}

	if rt.Passivate && !rt.durable() {
		rt.release.storage = rt.way.stores[len(rt.way.stores)-1]
	}

	if rt.Passivate && !rt.durable() {
		rt.release.storage = embedded
	}

	return rt
}

// TestReach takes each way into service with a process in each condition. A whole cycle of seeds, which -seeds 0 selects, must
// reach every possible cell of the table.
func TestReach(t *testing.T) {
	cycle, table := routes(), reachTable{}

	first := *firstSeed
	count, stride := cmp.Or(*seedCount, uint64(len(cycle))), uint64(1)
	if first == 0 {
		first = 1
		count, stride = uint64(len(cycle)), 43 // without a first seed, only a sample of the cycle runs
	}

	ran := 0

	for seed := first; seed < first+count; seed += stride {
		rt := drawRoute(cycle, seed)
		if !strings.Contains(rt.String(), *only) {
			continue
		}

		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ran++

			cryptotest.SetGlobalRandom(t, seed)
			synctest.Test(t, func(t *testing.T) { travel(t, rt, table) })
		})
	}

	t.Logf("reached by %d seeds:\n%v", ran, table)

	if empty := table.empty(); ran >= len(cycle) && len(empty) > 0 {
		t.Errorf("no seed reached %q; make its way or condition occur, or give the reason in cell.impossible", empty)
	}
}

func TestReachTableNamesEmptyCells(t *testing.T) {
	table := reachTable{}

	for _, rt := range routes() {
		table[cell{rt.way.name, rt.condition}]++
		table[cell{rt.way.name, rt.interruption}]++
	}

	want := []cell{{probe.Mirror, parked}, {probe.Abort, byStop}}
	for _, c := range want {
		delete(table, c)
	}

	if got := table.empty(); !slices.Equal(got, want) {
		t.Errorf("empty() = %q, want %q", got, want)
	}
}

// A reachTable counts the seeds that reached each cell.
type reachTable map[cell]int

// empty returns the possible cells that no seed has reached.
func (t reachTable) empty() (cells []cell) {
	for _, w := range ways() {
		for _, col := range columns {
			if c := (cell{w.name, col}); t[c] == 0 && c.impossible() == "" {
				cells = append(cells, c)
			}
		}
	}

	return cells
}

func (t reachTable) String() string {
	var text strings.Builder

	out := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	reasons := map[string]bool{}

	for _, col := range columns {
		fmt.Fprint(out, "\t", col)
	}

	for _, w := range ways() {
		fmt.Fprint(out, "\n", w.name)

		for _, col := range columns {
			c := cell{w.name, col}
			if why := c.impossible(); why != "" {
				reasons[fmt.Sprintf("\n- %s: %s", w.name, why)] = true

				fmt.Fprint(out, "\t-")
			} else {
				fmt.Fprint(out, "\t", t[c])
			}
		}
	}

	out.Flush()

	return text.String() + strings.Join(slices.Sorted(maps.Keys(reasons)), "")
}
