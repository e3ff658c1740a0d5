package cluster_test

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A node may finish its check while its report of "unchecked" is in flight. It must not
// conclude from the last renewal that the leader prefers it.
func TestProfileInFlightCountsAsUnproven(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		var (
			armed      atomic.Bool
			read, send = make(chan struct{}), make(chan struct{})
		)

		n := bed.found(t, cluster.Config{Keys: keys(t), Profile: func() ownership.Profile {
			if !armed.CompareAndSwap(true, false) {
				return ownership.Profile{}
			}

			close(read)
			<-send

			return ownership.Profile{Unchecked: true}
		}})

		armed.Store(true)
		<-read

		if !n.ReportedUnproven() {
			t.Error("ReportedUnproven = false while an unchecked profile is in flight")
		}

		close(send)
		poll(t, "the leader has the next profile", func() bool { return !n.ReportedUnproven() })
	})
}

// A report that timed out may still reach the leader, after the node has returned to its acknowledged profile.
func TestUnacknowledgedProfileIsCorrected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var low atomic.Bool

		bed, k := simulated(t), keys(t)
		addr := bed.unusedAddr()
		leader := bed.found(t, cluster.Config{Keys: k, Bind: addr})
		n := bed.start(t, cluster.Config{Keys: k, Join: []string{addr}, Profile: func() ownership.Profile {
			return ownership.Profile{LowMemory: low.Load()}
		}})
		poll(t, "the node has a lease", n.Leased)

		bed.network.Delay(func(_, _ netip.Addr) time.Duration { return lease / 3 }) // a renewal waits for half a lease
		low.Store(true)
		poll(t, "the leader has the report", func() bool { return leader.Restricted()[n.ID()].LowMemory })

		low.Store(false)
		<-time.After(lease)
		bed.network.Delay(func(_, _ netip.Addr) time.Duration { return latency })
		poll(t, "the leader has the present profile", func() bool { return !leader.Restricted()[n.ID()].LowMemory })
	})
}
