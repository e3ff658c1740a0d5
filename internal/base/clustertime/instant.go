package clustertime

import (
	"math"
	"time"
)

// An Instant is a reading of a [Clock] with its uncertainty. Code that lets state expire writes [Instant.Latest] and
// compares it with [Instant.Earliest], so that the state outlives its term whichever clock turns out to be right.
type Instant struct {
	time.Time

	Margin Margin
}

// A Margin is how far the clocks of peers are behind and ahead of this node's. It is zero if they agree within
// [MaxSkew], or if the cluster's time is known.
type Margin struct{ Behind, Ahead time.Duration }

// Earliest returns the time by the slowest clock that may be right.
func (i Instant) Earliest() time.Time { return i.Add(-i.Margin.Behind) }

// Latest returns the time by the fastest clock that may be right.
func (i Instant) Latest() time.Time { return i.Add(i.Margin.Ahead) }

// System returns the time of the system clock, for use without a cluster.
func System() Instant { return Instant{Time: time.Now()} }

// Instant returns [Clock.Now] with its uncertainty.
func (c *Clock) Instant() Instant {
	s := c.spread.Load()
	if s == nil || c.offset.Load() != nil {
		return Instant{Time: c.Now()}
	}

	wall := c.wall()
	own := wall.UnixNano() - c.steady()

	return Instant{Time: wall, Margin: Margin{Behind: beyondMaxSkew(own - s.slowest), Ahead: beyondMaxSkew(s.fastest - own)}}
}

func beyondMaxSkew(nanoseconds int64) time.Duration {
	if d := time.Duration(nanoseconds); d > MaxSkew {
		return d
	}

	return 0
}

// A spread has the extreme offsets of the peers' wall clocks. It takes the inner bound of each sample, so that a delay
// is not mistaken for skew.
type spread struct{ slowest, fastest int64 }

// measureSpread returns the spread of the current samples, or nil if there are none. The lock is held.
func (c *Clock) measureSpread() *spread {
	if len(c.peers) == 0 {
		return nil
	}

	all := &spread{slowest: math.MaxInt64, fastest: math.MinInt64}
	for _, s := range c.peers {
		all.slowest, all.fastest = min(all.slowest, s.most), max(all.fastest, s.least)
	}

	return all
}
