package shardstate

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/coverage"
)

// WentBack reports whether a shard may have a record of going back in time, accepted or not. A full history of losses
// may have dropped the shard's own record, so that of any shard counts then.
func WentBack(t *ownership.Table, id segue.ShardID) bool {
	return slices.ContainsFunc(t.Losses, func(l ownership.Loss) bool {
		return (l.Shard == id || len(t.Losses) >= ownership.MaxLosses) && slices.Contains(l.Names, string(coverage.Rewound))
	})
}
