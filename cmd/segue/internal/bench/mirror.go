package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/node"
)

// A protection is a durability level of mirrored writes, and the counterpart in Redis.
type protection struct {
	name       string // in the names of figures
	durability node.Durability
	redis      []string
}

// mirror measures writes over the network that are acknowledged once a second node has them, and those of Redis with
// a replica: in memory, with disks that lag by up to a second, and with the default, which waits for both disks.
func (b *bench) mirror(ctx context.Context) error {
	return b.watched(ctx, "mirror", func(ctx context.Context) (err error) {
		rates := map[string]writeRate{}

		for _, with := range [...]protection{
			{name: "writes", durability: node.DurabilityOff},
			{name: "async", durability: node.DurabilityAsync, redis: []string{"--appendonly", "yes", "--appendfsync", "everysec"}},
			{name: "sync", durability: node.DurabilitySync, redis: []string{"--appendonly", "yes", "--appendfsync", "always"}},
		} {
			rates[with.name], err = b.compareMirrored(ctx, with)
			if err != nil {
				return err
			}
		}

		b.compareWrites("mirror.sync", "async", rates["sync"], rates["async"])

		return nil
	})
}

func (b *bench) compareMirrored(ctx context.Context, with protection) (own writeRate, err error) {
	value := make([]byte, b.Size)
	rand.Read(value)

	b.note("  an owner and its mirror, with durability %s", with.durability)

	err = b.withDataDir(func(dir string) (err error) {
		own, err = b.mirroredWrites(ctx, with, dir, value)

		return err
	})
	if err != nil || !slices.Contains(b.Peers, Redis) {
		return own, err
	}

	b.note("  Redis with a replica and WAIT 1")

	redis, err := b.replicatedWrites(ctx, with, value)
	if err == nil {
		b.compareWrites("mirror."+with.name, "redis", own, redis)
	}

	return own, err
}

// mirroredWrites starts an owner and its mirror, and writes through a node in this program.
func (b *bench) mirroredWrites(ctx context.Context, with protection, dir string, value []byte) (w writeRate, err error) {
	err = b.inGroup(ctx, func(ctx context.Context, g *group) error {
		g.workload = mirroredCarts

		for i, expect := range [...]int{1, 0} {
			flags := []string{"--balance-after", "24h"} // the first node keeps all shards
			if with.durability != node.DurabilityOff {
				flags = append(flags, "--durability", string(with.durability), "--data-dir", filepath.Join(dir, strconv.Itoa(i)))
			}

			p, err := g.start(ctx, oldRelease, expect, flags...)
			if err == nil {
				err = g.ready(ctx, p)
			}

			if err != nil {
				return err
			}
		}

		return b.withGuestWriter(ctx, g.all[0], value, func(ctx context.Context, write writer) (err error) {
			w, err = b.whileMirrored(ctx, "mirror."+with.name, g.all[0], write)

			return err
		})
	})

	return w, err
}

// whileMirrored creates the processes, waits for their mirrors and measures. It fails if a
// mirror is missing afterwards.
func (b *bench) whileMirrored(ctx context.Context, name string, p *process, write writer) (w writeRate, err error) {
	c, err := admin.NewClient(admin.ClientConfig{Addr: p.addrs.Admin})
	if err != nil {
		return w, err
	}
	defer c.Close()

	if err := b.createKeys(ctx, write); err != nil {
		return w, err
	}

	if err := until(ctx, "all processes are mirrored",
		func(ctx context.Context) error { return allMirrored(ctx, c, kind, calledProcesses) }); err != nil {
		return w, err
	}

	w, err = b.writes(ctx, name, write)
	if err != nil {
		return w, err
	}

	if err := allMirrored(ctx, c, kind, calledProcesses); err != nil {
		return w, fmt.Errorf("after the measurement: %w", err)
	}

	return w, nil
}

// allMirrored counts the shards that hold the kind's processes, whose keys run from 0 to processes-1. It returns
// an error if fewer shards than that have a mirror, or if any shard is moving.
func allMirrored(ctx context.Context, c *admin.Client, kind string, processes int) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}

	s, used := status.Shards, map[segue.ShardID]bool{}

	for i := 0; i < processes && len(used) < s.Total; i++ {
		addr, err := segue.ParseAddress(addressIn(kind, i))
		if err != nil {
			return err
		}

		used[segue.ShardOf(addr, uint32(s.Total))] = true
	}

	if s.Mirrored < len(used) || s.Moving > 0 {
		return fmt.Errorf("%d of %d shards have a mirror, and %d are moving", s.Mirrored, len(used), s.Moving)
	}

	return nil
}

// replicatedWrites starts a Redis primary and its replica. Each client has its own connection.
func (b *bench) replicatedWrites(ctx context.Context, with protection, value []byte) (w writeRate, err error) {
	err = fleet.Supervise(ctx, b.dir, func(ctx context.Context, g *fleet.Group) error {
		p, err := b.startRedis(ctx, g, with.redis...)
		if err == nil {
			err = p.replicate(ctx)
		}

		if err != nil {
			return err
		}

		conns, err := b.dialClients(ctx, p.source.RemoteAddr().String())
		if err != nil {
			return err
		}

		w, err = b.writes(ctx, "redis."+with.name, func(_ context.Context, client, key int) error {
			return conns[client].setReplicated(redisKey(key), value)
		})

		return err
	})

	return w, err
}

// replicate makes the target a replica of the source, and waits until it acknowledges writes.
func (p *redisPair) replicate(ctx context.Context) error {
	host, port, err := cutPort(p.source.RemoteAddr().String())
	if err != nil {
		return err
	}

	if _, err := p.source.ask("CONFIG SET repl-diskless-sync-delay 0"); err != nil {
		return err
	}

	if _, err := p.target.ask("REPLICAOF", []byte(host), []byte(port)); err != nil {
		return err
	}

	return until(ctx, "the Redis replica is in sync", func(context.Context) error { return p.source.setReplicated(redisKey(0), nil) })
}

var errNoReplica = errors.New("the Redis replica did not acknowledge a write within 10s")

// setReplicated sends SET and WAIT in one round trip.
func (c *redisConn) setReplicated(key, value []byte) error {
	if err := errors.Join(c.send("SET", key, value), c.send("WAIT 1 10000")); err != nil {
		return err
	}

	if _, err := c.readReply(); err != nil {
		return err
	}

	replicas, err := c.readReply()
	if err == nil && string(replicas) != "1" {
		return errNoReplica
	}

	return err
}
