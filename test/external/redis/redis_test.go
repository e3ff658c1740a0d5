//go:build peers

package redis_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// startServers runs examples/integrations/kv and redis-server until the test ends, and returns their addresses.
func startServers(t *testing.T) (ours, theirs string) {
	t.Helper()

	f := fleettest.New(t)
	ours, theirs = fleettest.Addr(t), fleettest.Addr(t)
	_, port, _ := net.SplitHostPort(theirs)

	kv, n := filepath.Join(fleettest.BuildIntegrations(t, "./kv"), "kv"), f.NewNode("kv")
	fleettest.Must(t, n.Start(fleet.Command{Args: []string{kv}, Env: []string{"REDIS_ADDR=" + ours}}))
	f.Start("redis", fleet.Command{Args: []string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir()}})

	fleettest.Eventually(t, "kv is ready", func() error { return n.Probe(t.Context(), "/readyz") })
	fleettest.Eventually(t, "redis-server answers", func() error { return connect(t, redis.Options{}, theirs)[0].Ping(t.Context()).Err() })

	return ours, theirs
}

// connect returns a single connection to each server.
func connect(t *testing.T, options redis.Options, addrs ...string) []*redis.Conn {
	t.Helper()

	var conns []*redis.Conn

	for _, addr := range addrs {
		o := options
		o.Addr = addr
		o.MaxRetries = -1
		o.ReadTimeout = time.Minute
		c := redis.NewClient(&o)
		t.Cleanup(func() { c.Close() })

		conns = append(conns, c.Conn())
	}

	return conns
}

// outcome runs a command and returns its reply in a comparable form.
func outcome(ctx context.Context, c *redis.Conn, args []any) string {
	cmd := redis.NewCmd(ctx, args...)
	c.Process(ctx, cmd)

	reply, err := cmd.Result()

	switch r := reply.(type) {
	case int64:
		if r > 0 && strings.HasSuffix(fmt.Sprint(args[0]), "ttl") { // the clocks move; lifetimes differ by magnitudes
			reply = math.Round(math.Log10(float64(r)))
		}
	case []any:
		if args[0] == "hgetall" { // unordered
			var fields []string
			for pair := range slices.Chunk(r, 2) {
				fields = append(fields, fmt.Sprintf("%q", pair))
			}

			reply = slices.Sorted(slices.Values(fields))
		}
	}

	return fmt.Sprintf("%T %#v %v", reply, reply, err)
}

// randomCommand fills a template: K is a key, F a field, V a value, N a number and T a lifetime.
func randomCommand(r *rand.Rand) []any {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }

	var args []any

	for word := range strings.FieldsSeq(pick(
		"get K", "mget K K", "set K V", "set K N", "set K V nx", "set K V XX px T", "set K V ex T", "set K V nx xx", "set K V ex T px T", "set K V ex",
		"setex K T V", "psetex K T V", "setnx K V", "mset K V K N", "mset K V K", "del K K", "exists K K", "type K", "append K V",
		"incr K", "decr K", "incrby K N", "decrby K N", "expire K T", "pexpire K T", "persist K", "ttl K", "pttl K",
		"hset K F V", "hset K F N F V", "hset K F V F", "hget K F", "hdel K F F", "hlen K", "hgetall K", "hincrby K F N",
		"select D", "ping", "ping V", "ping V V", "echo V", "get", "exec", "discard", "client getname", "config get databases",
	)) {
		switch word {
		case "K":
			word = pick("a", "b", "a/b c", "", "\x00\xff", "\x011:a", strings.Repeat("long", 200))
		case "F":
			word = pick("f", "g", "", "\xff\x00")
		case "V":
			word = pick("", "x", "1", "007", " 1", "\r\n\x00\xfe")
		case "N":
			word = pick("0", "1", "-5", "+1", "01", "1.0", "", "9223372036854775807", "-9223372036854775808", "9223372036854775808")
		case "T":
			word = pick("1000000", "2592000000", "9999999999", "9999999999999999", "9223372036854775807", "0", "-1", "soon")
		case "D":
			word = pick("0", "0", "1", "15", "16", "-1", "x")
		}

		args = append(args, word)
	}

	return args
}

func TestSameAsRedis(t *testing.T) {
	ours, theirs := startServers(t)
	ctx := fleettest.Context(t, 4*time.Minute)

	for _, protocol := range []int{2, 3} {
		conns := connect(t, redis.Options{Protocol: protocol, DB: 1, ClientName: "test"}, ours, theirs)
		r := rand.New(rand.NewPCG(1, uint64(protocol)))

		for i := range 10_000 {
			args := randomCommand(r)
			if got, want := outcome(ctx, conns[0], args), outcome(ctx, conns[1], args); got != want {
				t.Fatalf("RESP%d, command %d: %.40q = %s, redis-server says %s", protocol, i, args, got, want)
			}
		}
	}

	t.Run("typed calls", func(t *testing.T) {
		for i, c := range connect(t, redis.Options{DB: 2}, ours, theirs) {
			const month = 30 * 24 * time.Hour

			c.Set(ctx, "session", "s", month+time.Millisecond) // sent as PX
			c.HSet(ctx, "user", "name", "Ada")

			ttl, user := c.TTL(ctx, "session").Val(), c.HGetAll(ctx, "user").Val()
			if ttl.Round(time.Hour) != month || user["name"] != "Ada" {
				t.Errorf("server %d: TTL = %v, user = %v", i, ttl, user)
			}

			c.Set(ctx, "brief", "x", 20*time.Millisecond)
			<-time.After(25 * time.Millisecond)

			if n, err := c.Incr(ctx, "brief").Result(); n != 1 {
				t.Errorf("server %d: INCR of an expired key = %d, %v", i, n, err)
			}
		}
	})

	t.Run("a refused transaction applies nothing", func(t *testing.T) {
		c := connect(t, redis.Options{DB: 3}, ours)[0]

		_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, "tx", "1", 0).Err() })
		if n, existsErr := connect(t, redis.Options{DB: 3}, ours)[0].Exists(ctx, "tx").Result(); err == nil || n != 0 || existsErr != nil {
			t.Errorf("the transaction = %v; afterwards EXISTS = %d, %v", err, n, existsErr)
		}
	})
}
