package sampler

import (
	"bytes"
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// maxNeighbors keeps the requests and the metrics of a cluster linear in its size.
const maxNeighbors = 8

// exchangeTimeout limits a round trip, and the life of the reading and the findings that it carries. It is too short for the
// samples of one unanswered request to make a link slow.
const exchangeTimeout = interval * window / 2

// A Verdict answers a reading. It is part of the wire format.
type Verdict struct {
	Findings []fitness.Finding `msgpack:"f"`
}

// OpReading is answered by [Sampler.ServeReading].
const OpReading = peer.Op[fitness.Reading, Verdict](peer.MethodReading)

// ServeReading records the reading of a peer, and returns this node's findings.
func (s *Sampler) ServeReading(_ context.Context, from segue.NodeID, r *fitness.Reading) (*Verdict, error) {
	s.readings.Put(from, *r, exchangeTimeout)

	return &Verdict{Findings: s.Report().Findings}, nil
}

// exchange sends this node's reading to a peer.
func (s *Sampler) exchange(ctx context.Context, to segue.NodeID, r *fitness.Reading) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()

	v, err := OpReading.Ask(ctx, s.Peers, to, r)
	if err == nil {
		s.verdicts.Put(to, *v, exchangeTimeout)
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
