package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/node"
)

// A server is one node of the example.
type server struct {
	redis, bind string
	admin       *admin.Client
	stop        func() error
}

func start(ctx context.Context, t *testing.T, cookie, release string, args ...string) server {
	t.Helper()

	s := server{redis: free(t), bind: free(t)}
	adminAddr := "unix://" + filepath.Join(t.TempDir(), "admin")

	args = append(args, "--cookie-file", cookie, "--bind", s.bind, "--data", "127.0.0.1:0", "--admin", adminAddr, "--data-dir", t.TempDir())

	cfg, err := node.LoadConfig(args, nil, t.Output())
	if err != nil {
		t.Fatal(err)
	}

	cfg.Release = release
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)

	go func() { ended <- serve(ctx, cfg, s.redis) }()

	s.stop = sync.OnceValue(func() error { cancel(); return <-ended })

	t.Cleanup(func() { _ = s.stop() })

	s.admin, err = admin.NewClient(admin.ClientConfig{Addr: adminAddr})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(s.admin.Close)

	return s
}

// free returns an unused address.
func free(t *testing.T) string {
	t.Helper()

	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}

	return addrs[0]
}

// A client sends inline commands, as typed in telnet.
type client struct {
	conn net.Conn
	in   *bufio.Reader
}

func dial(ctx context.Context, t *testing.T, addr string) *client {
	t.Helper()

	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })

			return &client{conn, bufio.NewReader(conn)}
		}

		select {
		case <-ctx.Done():
			t.Fatal(err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// say sends a command and returns the reply, with its lines joined by spaces.
func (c *client) say(command string) (string, error) {
	if _, err := fmt.Fprintf(c.conn, "%s\r\n", command); err != nil {
		return "", err
	}

	return c.read()
}

func (c *client) read() (string, error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return "", err
	}

	line = strings.TrimSpace(line)
	n := 0

	switch line[0] {
	case '$':
		if line == "$-1" {
			return "(nil)", nil
		}

		text, err := c.in.ReadString('\n')

		return strings.TrimSpace(text), err
	case '*':
		if _, err := fmt.Sscanf(line, "*%d", &n); err != nil {
			return "", err
		}
	default:
		return line, nil
	}

	items := make([]string, n)
	for i := range items {
		items[i], err = c.read()
		if err != nil {
			return "", err
		}
	}

	return strings.Join(items, " "), nil
}

func cookieFile(t *testing.T) string {
	t.Helper()

	cookie := filepath.Join(t.TempDir(), "cookie")
	if _, err := identity.WriteCookieFile(cookie); err != nil {
		t.Fatal(err)
	}

	return cookie
}

func TestCommands(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	c := dial(ctx, t, start(ctx, t, cookieFile(t), "1.0.0").redis)

	for _, x := range [][2]string{
		{"ping", "+PONG"},
		{"nonsense", `-ERR unknown command "nonsense"`},
		{"get", "-ERR wrong number of arguments for 'get' command"},
		{"get a", "(nil)"},
		{"set a 1", "+OK"},
		{"SET a 2 NX", "(nil)"},
		{"set b 2 xx", "(nil)"},
		{"get a", "1"},
		{"incr a", ":2"},
		{"incrby a 9223372036854775807", "-" + overflow},
		{"decr a", ":1"},
		{"append a x", ":2"},
		{"incr a", "-" + noInteger},
		{"type a", "+string"},
		{"hset a f 1", "-" + wrongType},
		{"hget a f", "-" + wrongType},
		{"hset h f 1 g 2", ":2"},
		{"hset h f 3", ":0"},
		{"hincrby h f 4", ":7"},
		{"hget h f", "7"},
		{"hget h x", "(nil)"},
		{"hlen h", ":2"},
		{"get h", "-" + wrongType},
		{"mget a h b", "1x (nil) (nil)"},
		{"mset b 1 c 2", "+OK"},
		{"exists a b x", ":2"},
		{"del a b x", ":2"},
		{"type a", "+none"},
		{"hdel h g x", ":1"},
		{"hgetall h", "f 7"},
		{"hdel h f", ":1"},
		{"exists h", ":0"},
		{"ttl c", ":-1"},
		{"expire c 100", ":1"},
		{"ttl c", ":100"},
		{"persist c", ":1"},
		{"persist c", ":0"},
		{"pttl c", ":-1"},
		{"pexpire c 0", ":1"},
		{"ttl c", ":-2"},
		{"expire c 1", ":0"},
		{"set d 1 px nan", "-" + noInteger},
		{"set d 1 px 2592000000", "+OK"},
		{"expire d 9999999999", ":1"},
		{"expire d 9223372036854775807", "-ERR invalid expire time in 'expire' command"},
		{"select 1", "+OK"},
		{"set d other", "+OK"},
		{"select 0", "+OK"},
		{"multi", "-" + errMulti.Error()},
		{"set d 2", "-" + errMulti.Error()},
		{"exec", "-EXECABORT Transaction discarded because of previous errors."},
		{"get d", "1"},
		{"hello 2", "server segue-kv version 1.0.0 proto :2 mode standalone role master modules "},
		{"set d 1 ex", "-ERR syntax error"},
	} {
		if got, err := c.say(x[0]); got != x[1] || err != nil {
			t.Errorf("%s = %q, %v, want %q", x[0], got, err, x[1])
		}
	}

	if _, err := c.say("set e 1 px 30"); err != nil {
		t.Fatal(err)
	}

	for got := ""; got != "(nil)"; {
		var err error
		got, err = c.say("get e")
		if err != nil {
			t.Fatalf("a key that expires: %v", err)
		}
	}
}

// Counters are exact after a rollout under load and the end of the node that had them.
func TestNextRelease(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	cookie := cookieFile(t)
	old := start(ctx, t, cookie, "1.0.0")

	// The port opens before the node has shards. If the next release joined first, it would get them without a rollout.
	if got, err := dial(ctx, t, old.redis).say("incr first"); err != nil || got != ":1" {
		t.Fatalf("the first count = %s, %v", got, err)
	}

	next := start(ctx, t, cookie, "1.0.1", "--join", old.bind)
	counting, stop := context.WithCancel(ctx)
	counts := make([]int, 8)

	var clients sync.WaitGroup

	for i := range counts {
		c := dial(ctx, t, next.redis)

		clients.Go(func() {
			for counting.Err() == nil {
				counts[i]++

				if got, err := c.say(fmt.Sprint("incr counter", i)); err != nil || got != fmt.Sprint(":", counts[i]) {
					t.Errorf("count %d of client %d = %s, %v", counts[i], i, got, err)

					return
				}
			}
		})
	}

	for {
		ro, err := next.admin.StartRollout(ctx, admin.StartRequest{To: "1.0.1", BakeMS: time.Hour.Milliseconds(), RequestID: "one"})
		if err == nil && ro.Phase == admin.Baking {
			break
		}

		select {
		case <-ctx.Done():
			t.Fatalf("the rollout is %s, %v", ro.Phase, err)
		case <-time.After(10 * time.Millisecond):
		}
	}

	if err := old.stop(); err != nil {
		t.Errorf("the end of the old node: %v", err)
	}

	stop()
	clients.Wait()

	c := dial(ctx, t, next.redis)

	for i, n := range counts {
		if got, err := c.say(fmt.Sprint("get counter", i)); err != nil || got != fmt.Sprint(n) {
			t.Errorf("counter %d = %s, %v, want %d", i, got, err, n)
		}
	}
}
