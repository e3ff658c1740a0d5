package bench

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

const redisPipeline = 1000 // commands that are sent at once to fill a server

// A redisPair holds one connection to each of two servers.
type redisPair struct {
	source, target *redisConn
}

// redis measures moving keys between two Redis servers with batched MIGRATE commands.
func (b *bench) redis(ctx context.Context) error {
	if !b.selected(PartUnchanged) {
		return nil
	}

	b.note("  Redis: the same transfer")

	return fleet.Supervise(ctx, b.dir, func(ctx context.Context, g *fleet.Group) error {
		p, err := b.startRedis(ctx, g)
		if err != nil {
			return err
		}

		value, err := new(plainEncoder).encode([]cartV1{newCart(1, b.Size)})
		if err != nil {
			return err
		}

		return b.redisMoves(ctx, p, value)
	})
}

func (b *bench) redisMoves(ctx context.Context, p *redisPair, value []byte) error {
	var moves []moved

	for _, batch := range batches() {
		if err := p.fill(b.Processes, value); err != nil {
			return fmt.Errorf("fill: %w", err)
		}

		m, err := p.moveUnderClient(ctx, b.Processes, value, func() error { return p.migrate(b.Processes, batch) })
		if err != nil {
			return err
		}

		calls, err := p.firstCalls(ctx, b.Remote, b.Processes, len(value))
		if err != nil {
			return fmt.Errorf("first calls: %w", err)
		}

		m.served = m.wall + calls
		moves = append(moves, m)
	}

	b.addBest("redis.peace", moves)

	return nil
}

// firstCalls checks the length of every value at the target, and returns the time that took. It uses STRLEN rather
// than GET, because the query that checks Segue's processes after a move also returns only a short summary.
func (p *redisPair) firstCalls(ctx context.Context, callers, keys, size int) (time.Duration, error) {
	clients, err := p.clients(ctx, callers)
	if err != nil {
		return 0, err
	}
	defer clients.close()

	began, want := time.Now(), strconv.Itoa(size)

	err = each(ctx, callers, keys, func(_ context.Context, i int) error {
		got, err := clients[i%callers].target.ask("STRLEN", redisKey(i))
		if err == nil && string(got) != want {
			err = fmt.Errorf("%s has %s bytes after the move, want %s", redisKey(i), got, want)
		}

		return err
	})

	return time.Since(began), err
}

// startRedis starts both servers. Compression is off, and so is persistence unless options turn it on: both slow Redis down.
func (b *bench) startRedis(ctx context.Context, g *fleet.Group, options ...string) (*redisPair, error) {
	var conns [2]*redisConn

	for i := range conns {
		dir, err := os.MkdirTemp(b.dir, "redis-")
		if err != nil {
			return nil, fmt.Errorf("make a directory: %w", err)
		}

		conns[i], err = startRedisServer(ctx, g, dir, options...)
		if err != nil {
			return nil, err
		}
	}

	return &redisPair{conns[0], conns[1]}, nil
}

// startRedisServer returns a connection to a new server, which is closed when ctx ends.
func startRedisServer(ctx context.Context, g *fleet.Group, dir string, options ...string) (conn *redisConn, err error) {
	addrs, err := ports.Free(1)
	if err != nil {
		return nil, err
	}

	host, port, err := cutPort(addrs[0])
	if err != nil {
		return nil, err
	}

	options = append(options, "--port", port, "--bind", host, "--dir", dir, "--save", "",
		"--rdbcompression", "no", "--loglevel", "warning", "--client-query-buffer-limit", "1gb")

	if _, err := g.Start("redis-"+port, fleet.Command{Args: append([]string{"redis-server"}, options...)}); err != nil {
		return nil, err
	}

	err = until(ctx, "redis-server answers", func(ctx context.Context) (err error) {
		conn, err = dialRedis(ctx, addrs[0])
		if err == nil {
			_, err = conn.ask("PING")
		}

		return err
	})
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
	}

	return conn, err
}

func redisKey(i int) []byte { return strconv.AppendInt([]byte("key:"), int64(i), 10) }

// fill empties the target and writes n keys to the source.
func (p *redisPair) fill(n int, value []byte) error {
	if _, err := p.target.ask("FLUSHALL"); err != nil {
		return err
	}

	for i, sent := 0, 0; i < n || sent > 0; {
		if i < n {
			if err := p.source.send("SET", redisKey(i), value); err != nil {
				return err
			}

			i++
			sent++
		}

		if sent == redisPipeline || i == n {
			for ; sent > 0; sent-- {
				if _, err := p.source.readReply(); err != nil {
					return err
				}
			}
		}
	}

	return nil
}

// migrate moves n keys in batches.
func (p *redisPair) migrate(n, batch int) error {
	host, port, err := cutPort(p.target.RemoteAddr().String())
	if err != nil {
		return err
	}

	for i := 0; i < n; i += batch {
		args := [][]byte{[]byte(host), []byte(port), nil, []byte("0"), []byte("60000"), []byte("KEYS")}
		for j := i; j < min(i+batch, n); j++ {
			args = append(args, redisKey(j))
		}

		if _, err := p.source.ask("MIGRATE", args...); err != nil {
			return fmt.Errorf("migrate: %w", err)
		}
	}

	return nil
}

// moveUnderClient measures move while the background client writes to the keys numbered below called.
func (p *redisPair) moveUnderClient(ctx context.Context, called int, value []byte, move func() error) (m moved, err error) {
	client, err := p.clients(ctx, clientWorkers)
	if err != nil {
		return m, err
	}
	defer client.close()

	cpu, err := p.cpu()
	if err != nil {
		return m, err
	}

	seen, err := underClient(ctx, func(w int) error { return client[w].write(called, value) }, func() error {
		began := time.Now()
		err := move()
		m.wall = time.Since(began)

		return err
	})
	if err != nil {
		return m, err
	}

	left, err := p.source.ask("DBSIZE")
	if err == nil && string(left) != "0" {
		err = fmt.Errorf("%s keys have not moved", left)
	}

	if err != nil {
		return m, err
	}

	after, err := p.cpu()
	m.cpu = after - cpu
	m.client = quantiles(&seen)
	m.calls = seen.Count()

	return m, err
}

// cpu returns the CPU time of both servers so far.
func (p *redisPair) cpu() (all time.Duration, err error) {
	for _, c := range [...]*redisConn{p.source, p.target} {
		info, err := c.ask("INFO cpu")
		if err != nil {
			return 0, err
		}

		for _, field := range [...]string{"used_cpu_sys:", "used_cpu_user:"} {
			_, rest, _ := bytes.Cut(info, []byte(field))
			text, _, _ := bytes.Cut(rest, []byte("\r\n"))

			n, err := strconv.ParseFloat(string(text), 64)
			if err != nil {
				return 0, fmt.Errorf("CPU time of redis-server: %w", err)
			}

			all += time.Duration(n * float64(time.Second))
		}
	}

	return all, nil
}

// redisClients holds a pair of connections for each concurrent client.
type redisClients []redisPair

// clients opens n connections to each server.
func (p *redisPair) clients(ctx context.Context, n int) (redisClients, error) {
	c := make(redisClients, n)

	for i := range c {
		var err error

		c[i].source, err = dialRedis(ctx, p.source.RemoteAddr().String())
		if err == nil {
			c[i].target, err = dialRedis(ctx, p.target.RemoteAddr().String())
		}

		if err != nil {
			c.close()

			return nil, err
		}
	}

	return c, nil
}

func (c redisClients) close() {
	for i := range c {
		for _, conn := range [...]*redisConn{c[i].source, c[i].target} {
			if conn != nil {
				_ = conn.Close()
			}
		}
	}
}

// write overwrites a random key numbered below called. If the key has left the source, it writes to the target.
func (p *redisPair) write(called int, value []byte) error {
	key := redisKey(rand.IntN(called))

	answer, err := p.source.ask("SET", key, value, []byte("XX"))
	if err == nil && answer == nil {
		answer, err = p.target.ask("SET", key, value, []byte("XX"))
	}

	if err == nil && answer == nil {
		err = fmt.Errorf("%s was not found", key)
	}

	return err
}
