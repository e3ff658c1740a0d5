package outlier

import (
	"bytes"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// A pair holds the ends of a link, the smaller ID first.
type pair [2]segue.NodeID

// links merges both directions of each link. It omits peers without a reading, whose delay could be that of their scheduler.
func (s Survey) links() map[pair]Trip {
	links := map[pair]Trip{}

	for from, r := range s.Readings {
		for _, trip := range r.Trips {
			if _, known := s.Readings[trip.To]; !known {
				continue
			}

			ends := pair{from, trip.To}
			if bytes.Compare(from[:], trip.To[:]) > 0 {
				ends = pair{trip.To, from}
			}

			if back, ok := links[ends]; ok {
				trip.Time = Spread{Low: min(trip.Time.Low, back.Time.Low), High: max(trip.Time.High, back.Time.High)}
				trip.Best = min(trip.Best, back.Best)
			}

			links[ends] = trip
		}
	}

	return links
}

// A tally sums up the links of one node.
type tally struct {
	links  int
	uneven int // links that are slow in at least a quarter of their samples
	slow   []Finding
}

// most reports whether so many links point to the node rather than to its peers.
func (t tally) most(count int) bool { return count >= 2 && 4*count >= 3*t.links }

// network returns the nodes with mostly slow links, and the slow links between other nodes.
func (s Survey) network() (nodes, links []Finding) {
	tallies := s.tallies()
	explains := func(node segue.NodeID) bool { return tallies[node].most(tallies[node].uneven) }

	for node, t := range tallies {
		if t.most(len(t.slow)) {
			fastest := slices.MaxFunc(t.slow, slowestFirst)
			nodes = append(nodes, Finding{Part: Network, Node: node, Time: fastest.Time, Usual: fastest.Usual})
		}

		for _, f := range t.slow {
			if f.Node == node && !explains(f.Node) && !explains(f.Peer) {
				links = append(links, f)
			}
		}
	}

	return nodes, links
}

func (s Survey) tallies() map[segue.NodeID]tally {
	links, tallies := s.links(), map[segue.NodeID]tally{}

	highs := make([]time.Duration, 0, len(links))
	for _, trip := range links {
		highs = append(highs, trip.Time.High)
	}

	slices.Sort(highs)

	for ends, trip := range links {
		a, b := s.Readings[ends[0]], s.Readings[ends[1]]
		f := Finding{Part: Link, Node: ends[0], Peer: ends[1], Time: trip.Time.Low, Usual: lowerQuartile(highs)}

		switch {
		case len(links) == 1: // only its own past can be compared
			f.Usual = trip.Best
		case a.Zone != b.Zone: // the distance is intended
			f.Usual = max(f.Usual, trip.Best)
		}

		limit := s.limit(f, tripFloor)

		for _, node := range ends {
			t := tallies[node]
			t.links++

			if trip.Time.High >= limit {
				t.uneven++
			}

			if trip.Time.Low-a.queueing()-b.queueing() >= limit {
				t.slow = append(t.slow, f)
			}

			tallies[node] = t
		}
	}

	return tallies
}
