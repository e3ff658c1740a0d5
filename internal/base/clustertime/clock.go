// Package clustertime gives the nodes of a cluster one time of day. A timestamp that another node may compare with
// its own time must come from a [Clock]. See docs/internals/clocks.md.
//
// Each node keeps the cluster's time as an offset from its monotonic clock, so setting its wall clock has no effect.
// The leader keeps that time at the median of the nodes' wall clocks, and the other nodes follow the leader.
package clustertime

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	// Tolerance is how far [Clock.Now] may be from the cluster's time. A wall clock within it is used unchanged.
	Tolerance = 250 * time.Millisecond
	// MaxSkew is the difference beyond which two clocks disagree.
	MaxSkew = time.Second

	sampleLife = 10 * time.Second // exceeds the longest interval between the leader's polls of a node
)

// A Reading is a node's report of its clocks, in Unix nanoseconds. It is part of the wire format.
type Reading struct {
	Wall    int64 `msgpack:"w,omitempty"`
	Cluster int64 `msgpack:"c,omitempty"` // 0 if the node does not know the cluster's time
}

// A sample bounds the offset of a remote clock from the local monotonic clock. Its width is the round trip, so a
// delay makes it less precise, but never wrong.
type sample struct{ least, most, taken int64 }

// A Clock is one node's estimate of the cluster's time. It is safe for concurrent use.
type Clock struct {
	wall   func() time.Time
	steady clock.Clock
	offset atomic.Pointer[int64]  // the cluster's time minus steady; nil while it is unknown
	spread atomic.Pointer[spread] // of the peers' wall clocks; used only while offset is nil

	mu    sync.Mutex // guards peers, and serializes changes of offset
	peers map[segue.NodeID]sample
}

// New returns a clock that follows wall until it learns the cluster's time.
func New(wall func() time.Time, steady clock.Clock) *Clock {
	return &Clock{wall: wall, steady: steady, peers: map[segue.NodeID]sample{}}
}

// Now returns the wall clock's time, corrected to within [Tolerance] of the cluster's.
func (c *Clock) Now() time.Time {
	wall, skew := c.compare()
	if skew.Abs() <= Tolerance {
		return wall
	}

	// Round drops the monotonic reading, which Add would shift as well.
	return wall.Round(0).Add(min(max(skew, -Tolerance), Tolerance) - skew)
}

// Skew returns how far the wall clock is ahead of the cluster's time, or 0 while that is unknown.
func (c *Clock) Skew() time.Duration {
	_, skew := c.compare()

	return skew
}

func (c *Clock) compare() (wall time.Time, skew time.Duration) {
	wall = c.wall()
	if offset := c.offset.Load(); offset != nil {
		skew = time.Duration(wall.UnixNano() - c.steady() - *offset)
	}

	return wall, skew
}

// Read returns this node's report to a peer.
func (c *Clock) Read() Reading {
	r := Reading{Wall: c.wall().UnixNano()}
	if offset := c.offset.Load(); offset != nil {
		r.Cluster = c.steady() + *offset
	}

	return r
}

// Follow adopts the cluster's time from the leader's response to a request that was sent at the given monotonic time.
func (c *Clock) Follow(leader Reading, sent int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if leader.Cluster != 0 {
		c.confine(c.sampleOf(leader.Cluster, sent))
	}
}

// Observe records a peer's response to a request that was sent at the given monotonic time. If this node does not know
// the cluster's time, it takes the peer's, so that the time survives the election of a restarted node.
func (c *Clock) Observe(peer segue.NodeID, r Reading, sent int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.expire()

	if r.Wall != 0 {
		c.peers[peer] = c.sampleOf(r.Wall, sent)
	}

	switch {
	case c.offset.Load() != nil:
	case r.Cluster != 0:
		c.confine(c.sampleOf(r.Cluster, sent))
	default:
		c.spread.Store(c.measureSpread())
	}
}

// Lead moves the cluster's time if the wall clocks of a majority of the nodes are all ahead of it, or all behind it,
// and returns the change. The nodes are this one and the given others.
func (c *Clock) Lead(others []segue.NodeID) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.expire()

	before := c.steady()
	own := c.sampleOf(c.wall().UnixNano(), before)
	least, most := []int64{own.least}, []int64{own.most}

	for _, id := range others {
		if s, ok := c.peers[id]; ok {
			least, most = append(least, s.least), append(most, s.most)
		}
	}

	nodes := len(others) + 1
	majority := nodes/2 + 1

	if len(least) < majority {
		return 0
	}

	slices.Sort(least)
	slices.Sort(most)

	median := sample{least: least[len(least)-majority], most: most[majority-1]}
	if c.offset.Load() == nil && median.most-median.least > int64(MaxSkew) {
		return 0 // a guess could spread one wrong clock to all nodes
	}

	return c.confine(median)
}

func (c *Clock) sampleOf(reading, sent int64) sample {
	now := c.steady()

	return sample{least: reading - now, most: reading - sent, taken: now}
}

func (c *Clock) expire() {
	now := c.steady()
	maps.DeleteFunc(c.peers, func(_ segue.NodeID, s sample) bool { return now-s.taken > int64(sampleLife) })
}

// confine moves the estimate into s by the shortest distance. It returns the change, or 0 for the first estimate.
func (c *Clock) confine(s sample) time.Duration {
	old := c.offset.Load()

	offset := c.wall().UnixNano() - c.steady()
	if old != nil {
		offset = *old
	}

	offset = min(max(offset, s.least), s.most)
	c.offset.Store(&offset)

	if old == nil {
		return 0
	}

	return time.Duration(offset - *old)
}
