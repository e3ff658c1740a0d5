package placement

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Farthest returns the hosts that are least likely to fail together with a node.
func Farthest(t *ownership.Table, from segue.NodeID, hosts []segue.NodeID) []segue.NodeID {
	var best []segue.NodeID

	least := ownership.SameMachine

	for _, id := range hosts {
		switch overlap := t.Overlap(from, id); {
		case overlap < least:
			least, best = overlap, append(best[:0], id)
		case overlap == least:
			best = append(best, id)
		}
	}

	return best
}
