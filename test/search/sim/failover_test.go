//go:build scenarios || simulation

package sim_test

import (
	"hash/crc32"
	"math/rand/v2"
	"time"
)

// withFailover draws the failover times: the default, the shortest, or a mix. It has its own source of random
// numbers, so that a seed keeps its faults.
func withFailover(p *plan) *plan {
	const short = 2 * time.Second

	r := rand.New(rand.NewPCG(p.seed, 1<<52))
	p.failover = [][3]time.Duration{{}, {short, short, short}, {short, 0, min(p.fence, 10*time.Second)}}[r.IntN(3)]

	return p
}

// failoverOf returns the failover time of a server.
func (p *plan) failoverOf(name string) time.Duration {
	return p.failover[crc32.ChecksumIEEE([]byte(name))%3]
}
