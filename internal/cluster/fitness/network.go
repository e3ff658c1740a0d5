package fitness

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

// A tally lists the peers of one node by their links.
type tally struct {
	all    []segue.NodeID
	uneven []segue.NodeID // slow in at least a quarter of their samples
	slow   []segue.NodeID
	found  []Finding // on the slow links
}

// network returns the nodes with mostly slow links, and the slow links between other nodes.
func (s Survey) network() (nodes, links []Finding) {
	tallies := s.tallies()

	// So many machines point to the node rather than to its peers.
	most := func(node segue.NodeID, peers []segue.NodeID) bool {
		count := len(Machines(s.Table, node, peers))

		return count >= 2 && 4*count >= 3*len(Machines(s.Table, node, tallies[node].all))
	}
	explains := func(node segue.NodeID) bool { return most(node, tallies[node].uneven) }

	for node, t := range tallies {
		if most(node, t.slow) {
			fastest := slices.MaxFunc(t.found, slowestFirst)
			nodes = append(nodes, Finding{Part: Network, Node: node, Time: fastest.Time, Usual: fastest.Usual})
		}

		for _, f := range t.found {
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

		for i, node := range ends {
			t, peer := tallies[node], ends[1-i]
			t.all = append(t.all, peer)

			if trip.Time.High >= limit {
				t.uneven = append(t.uneven, peer)
			}

			if trip.Time.Low-a.queueing()-b.queueing() >= limit {
				t.slow, t.found = append(t.slow, peer), append(t.found, f)
			}

			tallies[node] = t
		}
	}

	return tallies
}
