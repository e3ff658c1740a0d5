//go:build scenarios

package storage_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// The stores of all voters fail, and the operator adds healthy nodes.
func TestSickVotersDoNotPassLeadershipAround(t *testing.T) {
	t.Parallel()

	onWard(t, "three", guideFlags, func(w *ward) {
		for _, disk := range w.disks {
			disk.Inject(memstore.Faults{Write: store.ErrUnavailable})
			defer disk.Inject(memstore.Faults{})
		}

		w.writeNewKeys()

		w.machines, w.release = "def", "1.0.0"
		w.deploy("more", 0)
		w.Advance(30 * time.Second)

		if elections := w.events("leader.elected"); len(elections) > 10 {
			w.t.Errorf("%d elections, want a few", len(elections))
		}
	})
}

// The new release falls silent while it has two of four votes, shortly after a delay of the leader's links.
func TestLeaderRescuesItsQuorumAfterADelay(t *testing.T) {
	t.Parallel()

	onWard(t, "deploy", memoryFlags, func(w *ward) {
		fresh := w.deploy("2.0.0", 3)
		w.WaitReady(fresh...)
		time.Sleep(3 * time.Second)

		until, leader := time.Now().Add(450*time.Millisecond), w.addrOf(w.leader)

		w.Network().Delay(func(from, _ netip.Addr) time.Duration {
			if from != leader {
				return 0
			}

			return max(time.Until(until), 0)
		})
		time.Sleep(2 * time.Second)
		w.second.Terminate()
		w.third.Terminate()

		for deadline := time.Now().Add(20 * time.Second); strings.Count(w.leader.Log.String(), "action=promote") < 2; {
			if time.Now().After(deadline) {
				w.t.Fatal("no second promotion")
			}

			time.Sleep(time.Millisecond)
		}

		w.Partition(fresh...)
		w.Kill(fresh...)
		time.Sleep(4 * time.Second)

		if strings.Contains(w.leader.Log.String(), "failed to contact quorum") {
			w.t.Error("the leader has stepped down")
		}

		w.Kill(w.Nodes()...)
	})
}
