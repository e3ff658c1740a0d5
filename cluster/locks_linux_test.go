package cluster_test

import (
	"os"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
)

// With systemd's PrivateTmp, a node cannot see the locks in another one's temporary directory.
func TestDeathIsCertainWithPrivateTemporaryDirectories(t *testing.T) {
	t.Parallel()

	bed := loopback()
	cfg := cluster.Config{Keys: keys(t), SharedDir: t.TempDir(), FenceAfter: time.Hour}
	leader := bed.found(t, cfg)
	cfg.Join = []string{leader.GossipAddr()}
	follower := bed.start(t, cfg)
	poll(t, "the follower has a lease", follower.Leased)

	if err := os.RemoveAll(deathwatch.DefaultDir(cfg.Keys.Cluster(), cfg.Keys.ID())); err != nil {
		t.Fatal(err)
	}

	follower.crash(t)
	poll(t, "the follower is fenced", func() bool {
		m, member := leader.member(follower.ID())

		return m.Fenced || !member
	})
}
