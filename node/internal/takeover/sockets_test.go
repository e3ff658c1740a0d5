package takeover_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node/internal/takeover"
)

// open simulates the next process within the test's process.
func open(t *testing.T, cfg takeover.Config) *takeover.Sockets {
	t.Helper()

	s, err := takeover.New(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { s.Close() })

	return s
}

func listen(t *testing.T, s *takeover.Sockets, network, addr string) net.Listener {
	t.Helper()

	ln, err := s.Listen(t.Context(), network, addr)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { ln.Close() })

	return ln
}

// run runs s until it returns.
func run(ctx context.Context, s *takeover.Sockets) <-chan error {
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()

	return done
}

// await fails if nothing comes.
func await[T any](t *testing.T, what string, c <-chan T) T {
	t.Helper()

	select {
	case v := <-c:
		return v
	case <-time.After(30 * time.Second):
		t.Fatalf("waited in vain: %s", what)

		panic("unreachable")
	}
}

// accepted returns how ln.Accept ended: "" for a connection.
func accepted(ln net.Listener) <-chan string {
	c := make(chan string, 1)

	go func() {
		conn, err := ln.Accept()
		if err != nil {
			c <- err.Error()

			return
		}

		conn.Close()
		c <- ""
	}()

	return c
}

func dial(t *testing.T, ln net.Listener) {
	t.Helper()

	conn, err := new(net.Dialer).DialContext(t.Context(), ln.Addr().Network(), ln.Addr().String())
	if err != nil {
		t.Fatalf("refused: %v", err)
	}

	t.Cleanup(func() { conn.Close() })
}

// Sockets that the new process takes are its own from Run on; the old one keeps
// the others.
func TestOnlyWhatIsTakenMoves(t *testing.T) {
	t.Parallel()

	cfg := takeover.Config{Path: socketPath(t), Note: func() string { return "7946" }}
	unix := filepath.Join(filepath.Dir(cfg.Path), "http")

	old := open(t, cfg)
	oldUnix, oldTCP := listen(t, old, "unix", unix), listen(t, old, "tcp", "127.0.0.1:0")
	replaced := run(t.Context(), old)

	next := open(t, cfg)
	if !next.Older() || next.Note() != "7946" || old.Older() {
		t.Errorf("older than the new process: %t, note %q; than the old one: %t", next.Older(), next.Note(), old.Older())
	}

	nextUnix := listen(t, next, "unix", unix)
	dial(t, oldUnix)

	if err := await(t, "the old process accepts until the new one is ready", accepted(oldUnix)); err != "" {
		t.Fatal(err)
	}

	got := accepted(nextUnix)
	waiting := accepted(oldUnix) // interrupted by the change
	run(t.Context(), next)

	if err := await(t, "the end of Run of the old process", replaced); err != nil {
		t.Fatal(err)
	}

	dial(t, oldUnix)

	if err := await(t, "the new process accepts", got); err != "" {
		t.Fatal(err)
	}

	if old.Accepts() || !old.Replaced() || !next.Accepts() || next.Replaced() {
		t.Errorf("the old process accepts: %t, is replaced: %t; the new one: %t, %t",
			old.Accepts(), old.Replaced(), next.Accepts(), next.Replaced())
	}

	dial(t, oldTCP)

	if err := await(t, "the old process accepts what was not taken", accepted(oldTCP)); err != "" {
		t.Fatal(err)
	}

	oldUnix.Close()

	if err := await(t, "the end of Accept", waiting); !strings.Contains(err, net.ErrClosed.Error()) {
		t.Errorf("Accept after Close = %q, want %v", err, net.ErrClosed)
	}

	if _, err := os.Stat(unix); err != nil {
		t.Errorf("the old process removed the socket of the new one: %v", err)
	}
}

// A new process that is not ready in time is refused, and the next one can take over.
func TestLateNewcomer(t *testing.T) {
	t.Parallel()

	cfg := takeover.Config{Path: socketPath(t), ReadyTimeout: 50 * time.Millisecond}
	old := open(t, cfg)
	ln := listen(t, old, "tcp", "127.0.0.1:0")
	run(t.Context(), old)

	late := open(t, cfg)
	open(t, cfg) // waits for its turn

	if err := await(t, "Run of the late one", run(t.Context(), late)); err == nil || !strings.Contains(err.Error(), "not ready within 50ms") {
		t.Errorf("Run after the ready timeout = %v, want an error that says so", err)
	}

	dial(t, ln)

	if err := await(t, "the old process goes on", accepted(ln)); err != "" {
		t.Error(err)
	}
}

// A process that stands aside lets a later one take over, and can then take over from that one.
func TestStandAside(t *testing.T) {
	t.Parallel()

	cfg := takeover.Config{Path: socketPath(t)}
	old := open(t, cfg)
	dropped, kept := listen(t, old, "tcp", "127.0.0.1:0"), listen(t, old, "unix", socketPath(t))
	oldReplaced := run(t.Context(), old)

	stuck := open(t, cfg)
	stuckListener := listen(t, stuck, "unix", kept.Addr().String())
	aside := make(chan error, 1)

	go func() {
		var err error
		for err == nil && !old.Replaced() && t.Context().Err() == nil {
			time.Sleep(time.Millisecond) // StandAside returns at once until the fix waits, so its callers poll

			err = stuck.StandAside(t.Context())
		}

		aside <- err
	}()

	// The fix does not use the first socket, so the second has another position in its offer.
	fix := open(t, cfg)
	listen(t, fix, "unix", kept.Addr().String())
	fixReplaced := run(t.Context(), fix)

	if err := errors.Join(await(t, "the fix takes over", oldReplaced), await(t, "the next turn", aside), dropped.Close()); err != nil {
		t.Fatal(err)
	}

	run(t.Context(), stuck)

	if err := await(t, "the process that stood aside takes over", fixReplaced); err != nil {
		t.Fatal(err)
	}

	dial(t, kept)

	if err := await(t, "it accepts", accepted(stuckListener)); err != "" {
		t.Error(err)
	}
}

// The process keeps serving after invalid connections to the control socket.
func TestStrangers(t *testing.T) {
	t.Parallel()

	cfg := takeover.Config{Path: socketPath(t)}
	ctx, cancel := context.WithCancel(t.Context())
	done := run(ctx, open(t, cfg))

	for name, say := range map[string]string{
		"nothing":      "",
		"half":         "\x00\x00",
		"too long":     "GET / HTTP/1.1\r\n\r\n",
		"no JSON":      frame("hello"),
		"another word": frame(`{"word":"ready","version":1}`),
		"no version":   frame(`{"word":"hello"}`),
	} {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", cfg.Path)
		if err != nil {
			t.Fatal(err)
		}

		io.WriteString(conn, say)
		conn.(*net.UnixConn).CloseWrite()

		answer, err := io.ReadAll(conn)
		if refused := strings.Contains(string(answer), `"refused"`); refused != (len(say) > 4) {
			t.Errorf("%s: answer %q, %v", name, answer, err)
		}

		conn.Close()
	}

	open(t, cfg) // it still answers
	cancel()

	if err := await(t, "the end of Run", done); err != nil {
		t.Errorf("Run after its context ended = %v, want nil", err)
	}
}

func frame(body string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(body)))) + body
}

func TestConfigIsRefused(t *testing.T) {
	t.Parallel()

	for want, cfg := range map[string]takeover.Config{
		"must be absolute": {Path: "takeover.sock"},
		"has 104 bytes":    {Path: "/" + strings.Repeat("x", 103)},
		"is negative":      {Path: "/x", ReadyTimeout: -1},
		"no such file":     {Path: "/nowhere/takeover.sock"},
	} {
		if _, err := takeover.New(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New(%+v) = %v, want an error with %q", cfg, err, want)
		}
	}
}

func TestListenIsBounded(t *testing.T) {
	t.Parallel()

	cfg := takeover.Config{Path: socketPath(t)}
	s := open(t, cfg)

	var last net.Listener
	for range takeover.MaxSockets {
		last = listen(t, s, "tcp", "127.0.0.1:0")
	}

	if _, err := s.Listen(t.Context(), "tcp", "127.0.0.1:0"); err == nil {
		t.Errorf("listener %d was given, want an error", takeover.MaxSockets+1)
	}

	last.Close()
	listen(t, s, "tcp", "127.0.0.1:0")

	run(t.Context(), s)

	open(t, cfg) // the maximum number of descriptors fits into one message
}

// If the old process does not answer, New fails when its context ends.
func TestHangingHolder(t *testing.T) {
	t.Parallel()

	path := socketPath(t)
	open(t, takeover.Config{Path: path}) // never runs

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	if _, err := takeover.New(ctx, takeover.Config{Path: path}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("New while nobody answers = %v, want %v", err, context.DeadlineExceeded)
	}
}
