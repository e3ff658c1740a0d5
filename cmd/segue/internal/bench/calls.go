package bench

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// calledProcesses is the number of processes that calls go to.
const calledProcesses = 1024

// calls measures calls to processes on the same node, and on a node in another OS process.
func (b *bench) calls(ctx context.Context) error {
	return b.watched(ctx, "calls", func(ctx context.Context) error {
		if err := b.inCluster(ctx, b.localCalls); err != nil {
			return err
		}

		return b.onSite(ctx, setup{workload: mapCarts}, b.remoteCalls)
	})
}

func (b *bench) localCalls(ctx context.Context, c *nodes) error {
	owner, err := c.start(ctx, oldRelease, 1)
	if err != nil {
		return err
	}

	for _, p := range [...]struct{ name, kind string }{{"local", kind}, {"nonblocking", nonBlocking}} {
		b.note("  %s calls", p.name)

		if err := c.fillKind(ctx, p.kind, calledProcesses, MinSize); err != nil {
			return err
		}

		if err := b.capacity(ctx, "calls."+p.name, callerOf(p.kind, calledProcesses, owner), b.Local, nil); err != nil {
			return fmt.Errorf("%s calls: %w", p.name, err)
		}
	}

	b.addRatio("calls.nonblocking.rate.to_local", "calls.nonblocking.rate", "calls.local.rate",
		"calls, relative to those of an ordinary kind in the same run")

	return nil
}

func (b *bench) remoteCalls(ctx context.Context, s *site) error {
	b.note("  remote calls")

	if err := s.guests.fill(ctx, calledProcesses, MinSize); err != nil {
		return err
	}

	if err := b.capacity(ctx, "calls.remote", callerOf(kind, calledProcesses, s.guests.all[0]), b.Remote, s.sources); err != nil {
		return fmt.Errorf("remote calls: %w", err)
	}

	b.note("  map reads")

	client := s.guests.shopper(calledProcesses, b.Size)
	if err := client.fill(ctx); err != nil {
		return err
	}

	err := b.reads(ctx, "calls.map.get", func(ctx context.Context, _, key int) error {
		_, err := client.read(ctx, key)

		return err
	})
	if err != nil || !slices.Contains(b.Peers, Redis) {
		return err
	}

	return fleet.Supervise(ctx, b.dir, b.redisReads)
}

// redisReads stores the sample shopping carts in Redis and measures reading and decoding them, for comparison with
// the map reads of [bench.remoteCalls].
func (b *bench) redisReads(ctx context.Context, g *fleet.Group) error {
	conn, err := startRedisServer(ctx, g, b.dir, "--appendonly", "no")
	if err != nil {
		return err
	}

	for i := range calledProcesses {
		value, err := new(plainEncoder).encode([]cartV1{newCart(int64(i), b.Size)})
		if err == nil {
			_, err = conn.ask("SET", redisKey(i), value)
		}

		if err != nil {
			return err
		}
	}

	err = b.reads(ctx, "redis.map.get", func(_ context.Context, _, key int) error {
		value, err := conn.ask("GET", redisKey(key))
		if err == nil {
			err = newPlainDecoder(bytes.NewReader(value)).decode()
		}

		return err
	})
	b.addRatio("calls.map.get.p50.to_redis", "calls.map.get.p50", "redis.map.get.p50", "reads, relative to Redis in the same run")

	return err
}

// reads reports the latency of one caller that calls read with random keys.
func (b *bench) reads(ctx context.Context, name string, read func(ctx context.Context, client, key int) error) error {
	times, _, err := b.closedLoop(ctx, 1, read)
	if err != nil {
		return fmt.Errorf("read carts: %w", err)
	}

	b.report.times(name, microseconds, &times, fmt.Sprintf("reads of a cart of %d bytes by one remote caller, with decoding", b.Size))

	return nil
}

// capacity measures the maximum throughput, with callers that each wait for a reply before the next call.
func (b *bench) capacity(ctx context.Context, name string, c *caller, callers int, owners []*process) error {
	var (
		calls  uint64
		remote spent
	)

	s, err := spend(func() (err error) {
		remote, err = b.measure(ctx, name, owners, nil, func() (err error) {
			calls, err = c.closed(ctx, callers, b.Duration)

			return err
		})

		return err
	})
	if err != nil {
		return err
	}

	s.cpu += remote.cpu

	n, of := float64(calls), fmt.Sprintf("calls by %d callers in a closed loop", callers)
	b.report.add(name+".rate", perSecond, n/s.wall.Seconds(), calls, of)
	b.report.add(name+".cpu", microseconds, float64(s.cpu)/float64(time.Microsecond)/n, calls, of+", all nodes and callers")
	b.report.add(name+".allocations", number, float64(s.mallocs)/n, calls, of+", in the callers' process")

	return nil
}
