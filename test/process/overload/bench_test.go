//go:build e2e && linux

package overload_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A load is an open loop of calls through the first node.
type load struct {
	*world
	sync.WaitGroup

	timeout time.Duration // a client cancels its call after this time
	keys    int
}

// offer starts calls at a fixed interval, and returns a slice that records which of them succeed. Read the slice only after Wait.
func (l *load) offer(every, length time.Duration) []bool {
	answered, began := make([]bool, length/every), time.Now()

	for i := range answered {
		l.Go(func() {
			ctx, hangUp := context.WithTimeout(l.t.Context(), l.timeout)
			defer hangUp()

			_, err := fleet.Post(ctx, l.client, fmt.Sprintf("http://%s/v1/call/printer/%d/work", l.nodes[0].Addrs.Gateway, i%l.keys), "{}")
			answered[i] = err == nil
		})
		time.Sleep(time.Until(began.Add(time.Duration(i+1) * every)))
	}

	return answered
}

func successes(calls []bool) float64 {
	return float64(len(slices.DeleteFunc(slices.Clone(calls), func(ok bool) bool { return !ok })))
}

func BenchmarkBurst(b *testing.B) {
	const (
		keys     = 6
		capacity = workTime / keys
		calm     = capacity * 10 / 7
		length   = 30 * time.Second
	)

	l := &load{world: newWorld(b, 3), timeout: 3 * time.Second, keys: keys}

	for b.Loop() {
		usual, burst := l.offer(capacity, length), l.offer(capacity/5, length)
		after := l.offer(calm, length/2)
		l.Wait()

		recovered := 0 // the index of the call from which at least 99% succeed in every second

		for i := range after {
			if second := after[i:min(i+int(time.Second/calm), len(after))]; successes(second) < 0.99*float64(len(second)) {
				recovered = i + 1
			}
		}

		b.ReportMetric(successes(burst)/successes(usual), "goodput")
		b.ReportMetric(float64(recovered)*calm.Seconds()/l.timeout.Seconds(), "timeouts-to-recover")
	}
}

func BenchmarkDeadOwner(b *testing.B) {
	b.Run("follower", func(b *testing.B) { deadOwner(b, false) })
	b.Run("leader", func(b *testing.B) { deadOwner(b, true) })
}

func deadOwner(b *testing.B, leads bool) {
	b.Helper()

	l := &load{world: newWorld(b, 3), timeout: 10 * time.Second, keys: 1000}
	l.offer(2*time.Millisecond, 3*time.Second) // the first write to a shard needs the leader
	l.Wait()

	owners, err := l.nodes[0].Admin.Owners(b.Context(), admin.OwnerFilter{})
	fleettest.Must(b, err)

	status, err := l.nodes[0].Admin.Status(b.Context())
	fleettest.Must(b, err)

	victim := slices.IndexFunc(l.nodes, func(n *fleet.Node) bool { return strings.HasSuffix(status.Leader, n.Addrs.Gossip) == leads })
	dead := l.nodes[victim]
	l.nodes = slices.Delete(l.nodes, victim, victim+1)

	fleettest.Must(b, dead.Signal(syscall.SIGSTOP)) // as silent as a machine without power

	for b.Loop() {
		var healthy []bool

		calls := l.offer(2*time.Millisecond, 15*time.Second)
		l.Wait()

		for i, ok := range calls {
			shard := segue.ShardOf(segue.Address{Kind: "printer", Key: fmt.Sprint(i % l.keys)}, uint32(len(owners)))
			if !strings.HasSuffix(owners[shard].Owner, dead.Addrs.Gossip) {
				healthy = append(healthy, ok)
			}
		}

		b.ReportMetric(100*successes(healthy)/float64(len(healthy)), "%-of-healthy")
		b.ReportMetric(100*successes(calls)/float64(len(calls)), "%-of-all")
	}
}
