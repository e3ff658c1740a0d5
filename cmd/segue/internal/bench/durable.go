package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/node"
)

// A writer stores a value under one of [calledProcesses] keys. Each client uses it from one goroutine.
type writer func(ctx context.Context, client, key int) error

// writeRate is the write performance of one system.
type writeRate struct {
	latency time.Duration // median, with one client
	rate    float64       // writes per second, with many clients
	writes  uint64
}

// durable measures writes over the network at each level of durability, and those of Redis with an
// fsync before every reply.
func (b *bench) durable(ctx context.Context) error {
	return b.watched(ctx, "durable", func(ctx context.Context) error {
		value := make([]byte, b.Size)
		rand.Read(value) // random bytes, so that no store gains from compression

		results := map[string]writeRate{}

		for _, level := range [...]string{"off", "async", "sync"} {
			b.note("  durability %s", level)

			err := b.withDurableNode(ctx, level, value, func(ctx context.Context, write writer) (err error) {
				results[level], err = b.writes(ctx, "durable."+level, write)

				return err
			})
			if err != nil {
				return fmt.Errorf("durability %s: %w", level, err)
			}
		}

		b.compareWrites("durable.async", "off", results["async"], results["off"])
		b.compareWrites("durable.sync", "off", results["sync"], results["off"])

		if !slices.Contains(b.Peers, Redis) {
			return nil
		}

		b.note("  Redis with appendfsync always")

		return b.withDurableRedis(ctx, value, func(ctx context.Context, write writer) error {
			redis, err := b.writes(ctx, "redis.sync", write)
			if err == nil {
				b.compareWrites("durable.sync", "redis", results["sync"], redis)
			}

			return err
		})
	})
}

func (b *bench) compareWrites(name, baseName string, own, base writeRate) {
	of := "writes, against those of " + baseName
	b.report.add(name+".rate.to_"+baseName, ratio, own.rate/base.rate, own.writes, of)
	b.report.add(name+".single.to_"+baseName, ratio, float64(own.latency)/float64(base.latency), own.writes, of)
}

// withDurableNode starts a node that owns all shards and has the given durability level. It calls f with a writer
// that reaches this owner through a second node, which runs in this program.
func (b *bench) withDurableNode(ctx context.Context, level string, value []byte, f func(context.Context, writer) error) error {
	return b.withDataDir(func(dir string) error {
		return b.inGroup(ctx, func(ctx context.Context, g *group) error {
			owner, err := g.start(ctx, oldRelease, 1, "--data-dir", dir, "--durability", level)
			if err == nil {
				err = g.ready(ctx, owner)
			}

			if err != nil {
				return err
			}

			return b.withGuestWriter(ctx, owner, value, f)
		})
	})
}

// withGuestWriter calls f with a writer that calls owner through a node in this program.
func (b *bench) withGuestWriter(ctx context.Context, owner *process, value []byte, f func(context.Context, writer) error) error {
	return b.inCluster(ctx, func(ctx context.Context, guests *nodes) error {
		guests.seed = owner.addrs.Gossip

		guest, err := guests.start(ctx, guestRelease, 0)
		if err != nil {
			return err
		}

		addresses := callerOf(kind, calledProcesses, guest).addresses

		return f(ctx, func(ctx context.Context, _, key int) error {
			_, err := node.Call[struct{}](ctx, guest.Node, addresses[key], put{Body: value})

			return err
		})
	})
}

func (b *bench) withDurableRedis(ctx context.Context, value []byte, f func(context.Context, writer) error) error {
	return b.withDataDir(func(dir string) error {
		return fleet.Supervise(ctx, b.dir, func(ctx context.Context, g *fleet.Group) error {
			first, err := startRedisServer(ctx, g, dir, "--appendonly", "yes", "--appendfsync", "always")
			if err != nil {
				return err
			}

			conns, err := b.dialClients(ctx, first.RemoteAddr().String())
			if err != nil {
				return err
			}

			return f(ctx, func(_ context.Context, client, key int) error {
				_, err := conns[client].ask("SET", redisKey(key), value)

				return err
			})
		})
	})
}

// dialClients opens a Redis connection for each client. They close with ctx.
func (b *bench) dialClients(ctx context.Context, addr string) ([]*redisConn, error) {
	conns := make([]*redisConn, b.Remote)

	for i := range conns {
		conn, err := dialRedis(ctx, addr)
		if err != nil {
			return nil, err
		}

		conns[i] = conn

		context.AfterFunc(ctx, func() { _ = conn.Close() })
	}

	return conns, nil
}

// withDataDir calls f with an empty directory, so that no run profits from an earlier one.
func (b *bench) withDataDir(f func(dir string) error) error {
	dir, err := os.MkdirTemp(b.dir, "data-")
	if err != nil {
		return fmt.Errorf("create a data directory: %w", err)
	}
	defer os.RemoveAll(dir)

	return f(dir)
}

func (b *bench) createKeys(ctx context.Context, write writer) error {
	return each(ctx, b.Remote, calledProcesses, func(ctx context.Context, i int) error { return write(ctx, i%b.Remote, i) })
}

// writes creates all keys, then measures closed loops of one client and of many.
func (b *bench) writes(ctx context.Context, name string, write writer) (w writeRate, err error) {
	if err := b.createKeys(ctx, write); err != nil {
		return w, err
	}

	single, _, err := b.closedLoop(ctx, 1, write)
	if err != nil {
		return w, err
	}

	many, took, err := b.closedLoop(ctx, b.Remote, write)
	if err != nil {
		return w, err
	}

	w = writeRate{latency: single.Quantile(0.5), rate: float64(many.Count()) / took.Seconds(), writes: many.Count()}
	of := fmt.Sprintf("writes of %d bytes by %d clients in a closed loop", b.Size, b.Remote)

	b.report.times(name+".single", milliseconds, &single, fmt.Sprintf("writes of %d bytes by one client", b.Size))
	b.report.times(name+".many", milliseconds, &many, of)
	b.report.add(name+".rate", perSecond, w.rate, w.writes, of)

	return w, nil
}

func (b *bench) closedLoop(ctx context.Context, clients int, write writer) (all histogram.Histogram, took time.Duration, err error) {
	var wg sync.WaitGroup

	times := make([]histogram.Histogram, clients)
	errs := make([]error, clients)
	began := time.Now()

	for c := range clients {
		wg.Go(func() {
			for sent := time.Now(); errs[c] == nil && (times[c].Count() == 0 || sent.Sub(began) < b.Duration); {
				errs[c] = write(ctx, c, mathrand.IntN(calledProcesses))
				now := time.Now()
				times[c].Add(now.Sub(sent))
				sent = now
			}
		})
	}

	wg.Wait()

	for i := range times {
		all.Merge(times[i])
	}

	return all, time.Since(began), errors.Join(errs...)
}
