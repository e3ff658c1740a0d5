package shardstate

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// WentBack reports whether a shard may have a record of going back in time, accepted or not. A full history of losses
// may have dropped the shard's own record, so that of any shard counts then.
func WentBack(t *ownership.Table, id segue.ShardID) bool {
	return recorded(t, id, func(name string) bool { return name == string(coverage.Rewound) })
}

// MayLackWrites is like [WentBack] for any loss after which processes may run with older states.
func MayLackWrites(t *ownership.Table, id segue.ShardID) bool {
	return recorded(t, id, coverage.OfWrites)
}

func recorded(t *ownership.Table, id segue.ShardID, matches func(name string) bool) bool {
	return slices.ContainsFunc(t.Losses, func(l ownership.Loss) bool {
		return (l.Shard == id || len(t.Losses) >= ownership.MaxLosses) && slices.ContainsFunc(l.Names, matches)
	})
}
