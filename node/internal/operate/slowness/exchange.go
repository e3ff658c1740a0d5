package slowness

import (
	"bytes"
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/outlier"
)

// maxNeighbors keeps the requests and the metrics of a cluster linear in its size.
const maxNeighbors = 8

// exchangeTimeout limits a round trip, and the life of the reading and the findings that it carries. It is too short for the
// samples of one unanswered request to make a link slow.
const exchangeTimeout = interval * window / 2

// A Verdict answers a reading. It is part of the wire format.
type Verdict struct {
	Findings []outlier.Finding `msgpack:"f"`
}

// OpReading is answered by [Monitor.Serve].
const OpReading = peer.Op[outlier.Reading, Verdict](peer.MethodReading)

// Serve records the reading of a peer, and returns this node's findings.
func (m *Monitor) Serve(_ context.Context, from segue.NodeID, r *outlier.Reading) (*Verdict, error) {
	m.readings.Put(from, *r, exchangeTimeout)

	return &Verdict{Findings: m.Report().Findings}, nil
}

// exchange sends this node's reading to a peer.
func (m *Monitor) exchange(ctx context.Context, to segue.NodeID, r *outlier.Reading) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()

	v, err := OpReading.Ask(ctx, m.Peers, to, r)
	if err == nil {
		m.verdicts.Put(to, *v, exchangeTimeout)
	}

	return err
}

// neighbors returns the peers next to a node on the ring of IDs. The relation is mutual, so both ends measure a link.
func neighbors(self segue.NodeID, peers []segue.NodeID) []segue.NodeID {
	compare := func(a, b segue.NodeID) int { return bytes.Compare(a[:], b[:]) }

	sorted := slices.SortedFunc(slices.Values(peers), compare)
	if len(sorted) <= maxNeighbors {
		return sorted
	}

	at, _ := slices.BinarySearchFunc(sorted, self, compare)
	ring := slices.Concat(sorted[at:], sorted[:at])

	return slices.Delete(ring, maxNeighbors/2, len(ring)-maxNeighbors/2)
}
