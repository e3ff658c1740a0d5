package consensus_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// A bootstrapping node, and a sole voter that restarts, become leader without waiting for a heartbeat timeout.
func TestLeadsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 50 * time.Millisecond

		n := newNetwork()
		began := time.Now()
		peers := form(t, n, 3)

		if founder := leaderOf(t, peers...); founder != peers[0] || time.Since(began) > most {
			t.Errorf("node %s leads after %v, want node %s, which made the cluster, within %v",
				founder.ID(), time.Since(began), peers[0].ID(), most)
		}

		stopAll(t, peers...)

		alone := newPeer(t, n, consensus.MemoryStore())
		must(t, alone.Bootstrap(t.Context(), ids(alone)))

		began = time.Now()
		leaderOf(t, alone.run(t))

		if took := time.Since(began); took > most {
			t.Errorf("the only voter leads after %v, want %v at most", took, most)
		}

		must(t, alone.stop())
	})
}
