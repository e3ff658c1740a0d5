package takeover_test

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// callers connect all the time, until they are stopped; each failure is an error
// of the test. It returns how often each release answered.
func callers(t *testing.T, addr string) (stop func() map[string]int64) {
	t.Helper()

	const clients = 4

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)

	var wg sync.WaitGroup

	var answers sync.Map // release -> *atomic.Int64

	for i := range clients {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: i > 0}} // one keeps its connection

		wg.Go(func() {
			for ctx.Err() == nil {
				release, err := askBy(context.WithoutCancel(ctx), client, addr)
				if err != nil {
					t.Errorf("a connection failed: %v", err)

					return
				}

				n, _ := answers.LoadOrStore(release, new(atomic.Int64))
				n.(*atomic.Int64).Add(1)
			}
		})
	}

	return func() map[string]int64 {
		cancel()
		wg.Wait()

		all := map[string]int64{}
		answers.Range(func(k, v any) bool { all[k.(string)] = v.(*atomic.Int64).Load(); return true })

		return all
	}
}

// Processes of two releases replace each other while clients connect: no
// connection is refused or reset.
func TestReleasesReplaceEachOther(t *testing.T) {
	t.Parallel()

	const times = 20

	path := socketPath(t)
	old := start(t, path, "1.0.0", "")
	addr := old.address()
	stop := callers(t, addr)

	for i := range times {
		release := [...]string{"1.0.1", "1.0.0"}[i%2]

		next := start(t, path, release, "")
		if got := next.address(); got != addr {
			t.Fatalf("release %s listens on %s, the old one on %s", release, got, addr)
		}

		old.end(0)
		until(t, addr, release)
		old = next
	}

	answers := stop()
	t.Logf("answers by release: %v", answers)

	if answers["1.0.0"] == 0 || answers["1.0.1"] == 0 {
		t.Errorf("answers by release = %v, want some of both", answers)
	}

	old.signal(syscall.SIGTERM)
	old.end(0)
}

// A new process that crashes before it is ready has no effect.
func TestNewcomerCrashes(t *testing.T) {
	t.Parallel()

	path := socketPath(t)
	old := start(t, path, "1.0.0", "")
	addr := old.address()
	stop := callers(t, addr)

	for range 3 {
		start(t, path, "1.0.1", crashing).end(3)
	}

	next := start(t, path, "1.0.2", "") // gets its turn after them
	old.end(0)
	until(t, addr, "1.0.2")

	if answers := stop(); answers["1.0.1"] != 0 {
		t.Errorf("answers by release = %v, want none of 1.0.1", answers)
	}

	next.signal(syscall.SIGTERM)
	next.end(0)
}

// If the old process crashes before the new one is ready, connections wait in the backlog.
func TestOldOneCrashes(t *testing.T) {
	t.Parallel()

	path := socketPath(t)
	old := start(t, path, "1.0.0", "")
	next := start(t, path, "1.0.1", slow)
	addr := next.address()

	fleettest.Must(t, fleet.Kill(old))

	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatalf("refused: %v", err)
	}

	conn.Close()
	next.signal(syscall.SIGUSR1)
	until(t, addr, "1.0.1")
	next.signal(syscall.SIGTERM)
	next.end(0)
}

// The previous process reclaims the sockets when the newest exits or is killed.
func TestOldOneTakesBack(t *testing.T) {
	t.Parallel()

	path := socketPath(t)
	first := start(t, path, "1", standing)
	addr := first.address()

	second := start(t, path, "2", standing)
	until(t, addr, "2")

	third := start(t, path, "3", standing)
	until(t, addr, "3")

	fleettest.Must(t, fleet.Kill(second)) // the first must stand by for the third, which it never met

	for range 50 {
		if got, err := ask(t.Context(), addr); got != "3" || err != nil {
			t.Fatalf("after the end of the second, %q answers, %v, want the third", got, err)
		}
	}

	fleettest.Must(t, fleet.Kill(third))
	until(t, addr, "1") // fails if a connection is refused

	fourth := start(t, path, "4", "")
	until(t, addr, "4")
	first.signal(syscall.SIGTERM)
	first.end(0)
	until(t, addr, "4")
	fourth.signal(syscall.SIGTERM)
	fourth.end(0)
}

// A newer process that is stopped returns the sockets first.
func TestStopGivesBack(t *testing.T) {
	t.Parallel()

	path := socketPath(t)
	old := start(t, path, "1.0.0", standing)
	addr := old.address()
	stop := callers(t, addr)

	for range 5 {
		next := start(t, path, "1.0.1", "")
		until(t, addr, "1.0.1")
		next.signal(syscall.SIGTERM)
		next.end(0)
		until(t, addr, "1.0.0")
	}

	stop()
	old.signal(syscall.SIGTERM)
	old.end(0)
}

// Processes that start simultaneously, with no old process running, take over one after another.
func TestManyAtOnce(t *testing.T) {
	t.Parallel()

	path := socketPath(t)

	// A crash left the file.
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}

	stale.SetUnlinkOnClose(false)
	stale.Close()

	const many = 6

	all := make([]*program, many)
	ended := make(chan int, many)

	for i := range all {
		all[i] = start(t, path, strconv.Itoa(i), "")
	}

	addr := all[0].address()
	for i, p := range all {
		go func() { <-p.Exited(); ended <- i }()
	}

	last := many * (many - 1) / 2 // the sum of all indexes; subtracting the exited ones leaves the survivor

	for range many - 1 {
		i := <-ended
		last -= i
		all[i].end(0)
	}

	until(t, addr, strconv.Itoa(last))
	all[last].signal(syscall.SIGTERM)
	<-ended
}

// A socket of systemd is used, and handed on.
func TestSocketOfSystemd(t *testing.T) {
	t.Parallel()

	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}

	f, err := ln.File()
	if err != nil {
		t.Fatal(err)
	}

	addr, path := ln.Addr().String(), socketPath(t)
	old := startWith(t, path, "1.0.0", "", addr, f) // without the socket, the port would be taken
	until(t, addr, "1.0.0")

	f.Close()
	ln.Close()

	next := startWith(t, path, "1.0.1", "", addr)
	old.end(0)
	until(t, addr, "1.0.1")
	next.signal(syscall.SIGTERM)
	next.end(0)
}
