//go:build explore && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// An owner that crashes after another fault may lose the shard, but never silently.
func exploreLargeStandby(t *testing.T) {
	exploreTrios(t,
		trioPlan{writes: 2, faults: 1, kinds: "ABCldo", born: true},
		trioPlan{writes: 1, faults: 2, kinds: "Ao"},
		trioPlan{writes: 1, faults: 2, kinds: "Ad"},
		trioPlan{writes: 1, faults: 2, kinds: "lr"},
		trioPlan{hasty: true, writes: 1, faults: 2, kinds: "lr"},
		trioPlan{off: ruleSealBinds, writes: 1, faults: 2, kinds: "Ao"},
		trioPlan{off: ruleStandDown, writes: 1, faults: 2, kinds: "Ad"},
	)
}

func exploreLargeStandbyDurable(t *testing.T) {
	for _, storage := range []ownership.Storage{ownership.StorageLocal, ownership.StorageShared} {
		exploreTrios(t, trioPlan{storage: storage, writes: 1, faults: 1, kinds: "ABCldo"})
	}
}

func exploreLargeStandbyBlocks(t *testing.T) {
	exploreTrios(t,
		trioPlan{blocks: true, writes: 1, faults: 1, kinds: "ABCldo"},
		trioPlan{blocks: true, writes: 1, faults: 1, kinds: "A", storage: ownership.StorageLocal},
		trioPlan{blocks: true, writes: 1, faults: 1, kinds: "A", storage: ownership.StorageShared},
	)
}
