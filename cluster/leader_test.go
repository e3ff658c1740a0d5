//go:build scenarios

package cluster_test

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A restarted voter wins its election, but needs longer than the timeout of a Raft call to apply its log. The test
// runs in real time, because simulated time stops while a goroutine waits for the lock of the table.
func TestLeaderThatAppliesItsLogLate(t *testing.T) {
	t.Parallel()

	bed, cfg := loopback(), cluster.Config{Keys: keys(t), Expect: 1, DataDir: t.TempDir()}
	first := bed.found(t, cfg)
	first.crash(t)

	cfg.Name = first.name

	r, err := bed.newNode(cfg, t.Output())
	if err != nil {
		t.Fatal(err)
	}

	r.Table(func(*ownership.Table) {
		r.run(t)
		<-time.After(consensus.DefaultWait + 4*time.Second)
	})
	poll(t, "the leader grants itself a lease", r.Leased)
}
