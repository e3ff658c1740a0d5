//go:build (scenarios || explore) && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func exploreTrios(t *testing.T, plans ...trioPlan) {
	t.Helper()

	for _, p := range plans {
		states, violation := exploreTrio(&p)
		t.Logf("%+v: %d states", p, states)

		if (violation != "") != (p.off != 0 || p.mutate != nil || p.hasty) {
			t.Errorf("%+v: want a violation exactly if a rule is off, got: %s", p, violation)
		}
	}
}

// TestExploreMedium adds faults.
func TestExploreStandby(t *testing.T) {
	exploreTrios(t, trioPlan{writes: 1, blocks: true})
}

// The stores of the owner and of the logged mirror always have every acknowledged write.
// The large searches add faults.
func TestExploreStandbyDurable(t *testing.T) {
	exploreTrios(t, trioPlan{storage: ownership.StorageLocal, writes: 1}, trioPlan{storage: ownership.StorageShared, writes: 1})
}
