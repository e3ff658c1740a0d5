package rewrite

import (
	"context"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

const (
	countWait = 2 * time.Second // how long a request waits for the scan that it has started
	countPoll = 20 * time.Millisecond
	// A count is reused for this multiple of the time that a scan of all shards would take, so that
	// frequent requests cannot keep the store busy.
	reuseFactor = 10
)

// counts has numbers of processes by kind and schema version.
type counts map[string]map[schema.Version]uint64

func (c counts) add(kind string, v schema.Version, n uint64) {
	if c[kind] == nil {
		c[kind] = map[schema.Version]uint64{}
	}

	c[kind][v] += n
}

func (c counts) merge(other counts) {
	for kind, versions := range other {
		for v, n := range versions {
			c.add(kind, v, n)
		}
	}
}

// A shardCount is the result of one scan.
type shardCount struct {
	ownerPeriod ownerPeriod
	at, expires time.Time
	counts      counts
	err         error
}

// A census caches the counts of this node's shards. Only requests start scans.
type census struct {
	wanted chan struct{}

	mu     sync.Mutex // guards shards
	shards map[segue.ShardID]shardCount
}

func (c *census) get(shard segue.ShardID) shardCount {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.shards[shard]
}

// forget discards the count of a shard, including one in progress.
func (c *census) forget(shard segue.ShardID) { c.put(shard, shardCount{at: time.Now()}) }

func (c *census) put(shard segue.ShardID, count shardCount) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !count.at.Before(c.shards[shard].at) {
		c.shards[shard] = count
	}
}

func (s *Service) runCensus(ctx context.Context) {
	for {
		select {
		case <-s.census.wanted:
		case <-ctx.Done():
			return
		}

		for shard := range segue.ShardID(s.Cluster.Shards()) {
			t, owned := s.ownerPeriodOf(shard)
			if known := s.census.get(shard); owned && ctx.Err() == nil && (known.ownerPeriod != t || time.Now().After(known.expires)) {
				s.census.put(shard, s.count(ctx, shard, t))
			}
		}
	}
}

func (s *Service) count(ctx context.Context, shard segue.ShardID, t ownerPeriod) shardCount {
	c := shardCount{ownerPeriod: t, at: time.Now(), counts: counts{}}

	if s.Store != nil {
		c.err = s.Store.StoredVersions(ctx, shard, func(addr segue.Address, v schema.Version) { c.counts.add(addr.Kind, v, 1) })
	}

	c.expires = time.Now()
	if c.err == nil {
		c.expires = c.expires.Add(time.Since(c.at) * reuseFactor * time.Duration(s.Cluster.Shards()))
	}

	return c
}

// The bodies of [OpCensus]. They are part of the wire format.
type (
	// A CensusRequest asks an owner to count its stored processes.
	CensusRequest struct{}
	// A CensusResponse has the sums over the shards that are counted so far.
	CensusResponse struct {
		Shards  []segue.ShardID `msgpack:"s"`
		Counts  counts          `msgpack:"c"`
		AgeMS   int64           `msgpack:"a"`
		Problem string          `msgpack:"p"`
	}
)

// OpCensus is answered by [Service.ServeCensus].
const OpCensus = peer.Op[CensusRequest, CensusResponse](peer.MethodCensus)

// ServeCensus starts a scan if counts are missing or have expired, and waits briefly for it.
func (s *Service) ServeCensus(ctx context.Context, _ *CensusRequest) (*CensusResponse, error) {
	asked := time.Now()

	wake.Signal(s.census.wanted)

	for {
		if a, fresh := s.counted(asked); fresh || time.Since(asked) >= countWait || !clock.Pause(ctx, countPoll) {
			return a, nil
		}
	}
}

// counted sums the valid counts, and reports whether no scan is outstanding.
func (s *Service) counted(asked time.Time) (a *CensusResponse, fresh bool) {
	a, fresh = &CensusResponse{Counts: counts{}}, true

	for shard := range segue.ShardID(s.Cluster.Shards()) {
		t, owned := s.ownerPeriodOf(shard)
		if !owned {
			continue
		}

		c := s.census.get(shard)
		fresh = fresh && c.ownerPeriod == t && !c.expires.Before(asked)

		switch {
		case c.ownerPeriod != t:
		case c.err != nil:
			a.Problem = c.err.Error()
		default:
			a.Shards, a.AgeMS = append(a.Shards, shard), max(a.AgeMS, time.Since(c.at).Milliseconds())
			a.Counts.merge(c.counts)
		}
	}

	return a, fresh
}
