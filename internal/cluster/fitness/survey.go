package fitness

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	ratio        = 4 // how many times slower than the others a part must be
	movingFactor = 3 // raises the floors while shards move, which loads only some of the nodes
	maxPerPart   = 5 // limits the findings about each [Part]
)

// The floors. Shorter times are never slow.
const (
	delayFloor   = 50 * time.Millisecond
	backlogFloor = 10 * time.Millisecond // replaces delayFloor while admission keeps the delay short
	syncFloor    = 100 * time.Millisecond
	disksFloor   = 200 * time.Millisecond
	tripFloor    = 100 * time.Millisecond
)

// A Survey holds the readings of the nodes.
type Survey struct {
	Table    *ownership.Table         // tells which nodes share a machine
	Readings map[segue.NodeID]Reading // a node without one is neither named nor compared with
	Previous []Finding
	Moving   bool // shards have moved while the samples were taken
}

// Findings returns the parts that are far slower than the others, ordered by part and node. They are only reported.
func (s Survey) Findings() []Finding {
	single, common := s.disks()
	networks, links := s.network()

	return slices.Concat(common, worst(s.processors()), worst(single), worst(networks), worst(links))
}

// worst keeps the slowest findings, in an order that does not change with their times.
func worst(list []Finding) []Finding {
	slices.SortFunc(list, slowestFirst)

	return slices.SortedFunc(slices.Values(list[:min(len(list), maxPerPart)]), byNodes)
}

func slowestFirst(a, b Finding) int { return cmp.Or(cmp.Compare(b.Time, a.Time), byNodes(a, b)) }

func byNodes(a, b Finding) int {
	return cmp.Or(bytes.Compare(a.Node[:], b.Node[:]), bytes.Compare(a.Peer[:], b.Peer[:]))
}

// limit returns the time from which a suspect is slow. It is lower for one that is named already, so that findings do not flap.
func (s Survey) limit(suspect Finding, floor time.Duration) time.Duration {
	switch {
	case slices.ContainsFunc(s.Previous, suspect.continues):
		return max(floor, ratio*suspect.Usual) * 3 / 4
	case s.Moving:
		floor *= movingFactor
	}

	return max(floor, ratio*suspect.Usual)
}

// continues reports whether an earlier finding covers the subject of f.
func (f Finding) continues(earlier Finding) bool {
	if f.Part == Link && earlier.Part == Network {
		return earlier.Node == f.Node || earlier.Node == f.Peer
	}

	return f.Part == earlier.Part && (f.Part == Disks || byNodes(f, earlier) == 0)
}

// highs returns the upper quartiles of the nodes that have a measurement, in ascending order.
func (s Survey) highs(of func(Reading) *Spread) (list []time.Duration) {
	for _, r := range s.Readings {
		if spread := of(r); spread != nil {
			list = append(list, spread.High)
		}
	}

	slices.Sort(list)

	return list
}

// processors names only a minority, or one node of two, because idle keepers and new nodes are no standard for busy ones.
func (s Survey) processors() (found []Finding) {
	highs := s.highs(func(r Reading) *Spread { return r.Delay })

	for node, r := range s.Readings {
		if r.Delay == nil || len(highs) < 2 {
			continue
		}

		floor := delayFloor
		if r.Backlogged {
			floor = backlogFloor
		}

		f := Finding{Part: CPU, Node: node, Time: r.Delay.Low, Usual: highs[min(len(highs)/2, len(highs)-2)]}
		if f.Time >= s.limit(f, floor) {
			found = append(found, f)
		}
	}

	return found
}

// disks returns the disks that stand out, and one finding if most are slow and not all of those stand out.
func (s Survey) disks() (single, common []Finding) {
	var slow []Finding

	highs, unnamed := s.highs(func(r Reading) *Spread { return r.Sync }), false

	for node, r := range s.Readings {
		if r.Sync == nil {
			continue
		}

		net := r.Sync.Low - r.queueing()
		f := Finding{Part: Disk, Node: node, Time: r.Sync.Low, Usual: lowerQuartile(highs)}

		standsOut := net >= s.limit(f, syncFloor)
		if standsOut {
			single = append(single, f)
		}

		if f := (Finding{Part: Disks, Node: node, Time: r.Sync.Low}); net >= s.limit(f, disksFloor) {
			slow, unnamed = append(slow, f), unnamed || !standsOut
		}
	}

	if !unnamed || 2*len(slow) <= len(highs) {
		return single, nil
	}

	f := slices.MinFunc(slow, slowestFirst)
	f.Slow, f.Measured = len(slow), len(highs)

	return single, []Finding{f}
}

func lowerQuartile(sorted []time.Duration) time.Duration { return sorted[(len(sorted)-1)/4] }
