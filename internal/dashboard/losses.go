package dashboard

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// losses summarizes lost processes, grouped by the node whose failure lost them.
type losses struct {
	Rows     []nodeLoss // newest first
	More     int        // rows that are not listed
	Accepted bool       // every loss is accepted by an operator, or is only Stranded (see nodeLoss)
}

type nodeLoss struct {
	Node        string
	Incarnation segue.Incarnation
	Rollout     segue.Revision
	Processes   uint64
	Shards      int
	Accepted    bool
	Stranded    bool // the shards wait for the node's checkpoint
}

func lossesOf(list []admin.Loss) losses {
	sum := losses{Accepted: true}

	for _, l := range list {
		accepted := l.Accepted != 0
		sum.Accepted = sum.Accepted && (accepted || l.Stranded)

		i := slices.IndexFunc(sum.Rows, func(r nodeLoss) bool {
			return r.Node == l.Node && r.Incarnation == l.Incarnation && r.Accepted == accepted && r.Stranded == l.Stranded
		})
		if i < 0 {
			i = len(sum.Rows)
			sum.Rows = append(sum.Rows, nodeLoss{
				Node:        l.Node,
				Incarnation: l.Incarnation,
				Rollout:     l.Rollout,
				Accepted:    accepted,
				Stranded:    l.Stranded,
			})
		}

		sum.Rows[i].Processes += l.Count
		sum.Rows[i].Shards++
	}

	sum.Rows, sum.More = cut(sum.Rows)

	return sum
}

// cut shortens a list to [maxListed] items and returns the number of the others.
func cut[T any](list []T) (shown []T, more int) {
	n := min(len(list), maxListed)

	return list[:n], len(list) - n
}

// filter returns the items that match, in a new slice.
func filter[T any](list []T, match func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool { return !match(item) })
}
