package rewrite

import (
	"maps"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// keptShelves counts the shelves that the last sweep of each shard has left in place.
type keptShelves struct {
	mu     sync.Mutex
	counts map[sweptShard]uint64
}

// A sweptShard is the processes of one kind in a shard.
type sweptShard struct {
	shard segue.ShardID
	kind  string
}

func (k *keptShelves) add(at sweptShard) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.counts[at]++
}

func (k *keptShelves) forget(at sweptShard) {
	k.mu.Lock()
	defer k.mu.Unlock()

	delete(k.counts, at)
}

// Kept counts, by kind, this node's processes with a state of another major version that no operator has given up.
// It forgets the shards that have left, whose new owners count them.
func (s *Service) Kept() map[string]uint64 {
	s.kept.mu.Lock()
	counts := maps.Clone(s.kept.counts)
	s.kept.mu.Unlock()

	kinds := map[string]uint64{}

	s.Cluster.Table(func(t *ownership.Table) {
		for at, n := range counts {
			if t.Shards[at.shard].Owner == s.Cluster.ID() {
				kinds[at.kind] += n
			} else {
				s.kept.forget(at)
			}
		}
	})

	return kinds
}
