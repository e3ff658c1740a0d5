package bench

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// All figures of a peer come from one move.
func TestBest(t *testing.T) {
	t.Parallel()

	quick := moved{wall: 1, cpu: 9, client: [3]time.Duration{5, 6, 7}, pause: [3]time.Duration{8, 8, 8}}
	smooth := moved{wall: 3, cpu: 8, client: [3]time.Duration{1, 2, 9}, pause: [3]time.Duration{1, 2, 3}}

	if diff := cmp.Diff(quick, best([]moved{smooth, quick}), cmp.AllowUnexported(moved{}, spent{})); diff != "" {
		t.Errorf("best (-want +got):\n%s", diff)
	}
}

// A peer that is not installed is refused before anything is measured.
func TestMissingPrograms(t *testing.T) {
	t.Setenv("PATH", t.TempDir())

	c := Default(Handoff)
	c.Peers = Peers()

	if _, err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), "apt-get install redis-server") {
		t.Errorf("Run = %v, want what to install", err)
	}
}

// Commands are encoded in the Redis protocol, and each type of reply is decoded.
func TestRedisConn(t *testing.T) {
	t.Parallel()

	near, far := net.Pipe()
	defer far.Close()

	c := &redisConn{Conn: near, in: bufio.NewReader(near), out: bufio.NewWriter(near)}
	defer c.Close()

	const command = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n\r\n\r\n"

	for _, s := range []struct{ answer, want, err string }{
		{"+OK\r\n", "OK", ""},
		{":12\r\n", "12", ""},
		{"$4\r\na\r\nb\r\n", "a\r\nb", ""},
		{"$-1\r\n", "", ""},
		{"-ERR no such thing\r\n", "", "ERR no such thing"},
		{"*0\r\n", "", `prefix '*'`},
		{"$x\r\n", "", "invalid syntax"},
	} {
		received := make(chan string, 1)

		go func() {
			b := make([]byte, len(command))
			n, _ := far.Read(b)
			received <- string(b[:n])
			_, _ = far.Write([]byte(s.answer))
		}()

		got, err := c.ask("SET", []byte("k"), []byte("\r\n"))
		if string(got) != s.want || (err == nil) != (s.err == "") || (err != nil && !strings.Contains(err.Error(), s.err)) {
			t.Errorf("%q is understood as %q, %v, want %q, %q", s.answer, got, err, s.want, s.err)
		}

		if h := <-received; h != command {
			t.Errorf("the command left as %q, want %q", h, command)
		}
	}
}
