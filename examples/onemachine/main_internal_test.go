package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

func TestMain(m *testing.M) {
	fleettest.Main(m, func() error {
		main()

		return nil
	})
}

// machine runs releases of the program with the same settings.
type machine struct {
	t     *testing.T
	ctx   context.Context
	fleet *fleettest.Fleet
	addr  string
}

// start starts a release beside the others.
func (m *machine) start(release string) *fleet.Process {
	m.t.Helper()

	return m.fleet.Start(release, fleettest.Self([]string{"RELEASE=" + release, "HTTP_ADDR=" + m.addr, "STATE_DIRECTORY=" + m.fleet.Dir},
		"--shards", "8", "--rollout-stage-time", "100ms", "--rollout-bake", "100ms",
		"--cookie-file", m.fleet.Cookie, "--takeover", filepath.Join(m.fleet.Dir, "sock"), "--bind", "127.0.0.1:0", "--log-format", "text"))
}

// stop ends a release as a process manager does, and waits for it.
func (m *machine) stop(p *fleet.Process) {
	m.t.Helper()
	fleettest.Must(m.t, fleet.Stop(m.ctx, p))
}

// visit makes one request on a connection of its own.
func (m *machine) visit() (release string, count int, err error) {
	r, err := fleet.Post(m.ctx, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://"+m.addr+"/pages/home", "")
	if err == nil {
		_, err = fmt.Sscan(string(r.Body), &count)
	}

	return r.Header.Get("Server"), count, err
}

// A visitor visits all the time. Each visit succeeds and counts once.
type visitor struct {
	m    *machine
	wg   sync.WaitGroup
	stop chan struct{}

	mu      sync.Mutex // guards the fields below
	release string     // that answered last
	visits  int
}

func (v *visitor) run() {
	for {
		select {
		case <-v.stop:
			return
		default:
		}

		release, count, err := v.m.visit()

		v.mu.Lock()
		v.visits++
		v.release = release

		if err != nil || count != v.visits {
			v.m.t.Errorf("visit %d = %q, %d, %v", v.visits, release, count, err)
			v.mu.Unlock()

			return
		}

		v.mu.Unlock()
	}
}

// sees waits until a release answers.
func (v *visitor) sees(release string) {
	v.m.t.Helper()
	fleettest.Eventually(v.m.t, "release "+release+" answers", func() error {
		v.mu.Lock()
		defer v.mu.Unlock()

		if v.release != release {
			return fmt.Errorf("release %q does", v.release)
		}

		return nil
	})
}

// Releases replace each other on one machine, and back, without a load balancer:
// no connection is refused, no visit is lost.
func TestReleasesReplaceEachOther(t *testing.T) {
	m := &machine{t: t, ctx: fleettest.Context(t, 2*time.Minute), fleet: fleettest.New(t), addr: fleettest.Addr(t)}
	old := m.start("1.0.0")
	v := &visitor{m: m, stop: make(chan struct{})}

	fleettest.Eventually(t, "the first release listens", func() error {
		_, _, err := m.visit()

		return err
	})

	v.visits = 1
	v.wg.Go(v.run)

	next := m.start("1.0.1")
	v.sees("1.0.1")
	m.stop(old)

	bad := m.start("1.0.2")
	v.sees("1.0.2")
	m.stop(bad)
	v.sees("1.0.1")

	close(v.stop)
	v.wg.Wait()
	t.Logf("%d visits", v.visits)
	m.stop(next)
}
