//go:build scenarios

package swarm_test

import (
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// withFailover draws the failover times, and whether a restart can prove its predecessor's death.
func withFailover(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<52))
	p.Failover = pick(r, [3]time.Duration{}, [3]time.Duration{},
		[3]time.Duration{2 * time.Second, 2 * time.Second, 2 * time.Second}, [3]time.Duration{2 * time.Second, 0, 8 * time.Second})
	p.Locks = chance(r, 50)

	return p
}

func (w *world) setFailover(m *machine, cfg *node.Config) {
	cfg.FailoverAfter = w.Failover[crc32.ChecksumIEEE([]byte(m.name+m.release.String()))%3]

	if w.Locks {
		cfg.Network = testcluster.WithLocks{Locks: &m.locks}
	}
}
