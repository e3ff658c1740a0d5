//go:build e2e

package passing_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// maxSlowdown bounds the median time of an ordinary request that is passed, relative to a rollout without passing.
const maxSlowdown = 1.2

// A load sends waves of simultaneous requests.
type load struct {
	name, path  string
	waves, size int
	trivial     bool // the route costs about as much as the hop, so maxSlowdown does not apply
}

var loads = []load{
	{name: "waits", path: "/wait/10", waves: 20, size: 4},
	{name: "computes", path: "/hash/20000", waves: 20, size: 1},
	{name: "nested", path: "/book/10", waves: 20, size: 4},
	{name: "burst", path: "/wait/50", waves: 5, size: 100},
	{name: "burst-computes", path: "/hash/20000", waves: 3, size: 24},
	{name: "trivial", path: "/wait/0", waves: 200, size: 1, trivial: true},
	{name: "trivial-nested", path: "/book/0", waves: 200, size: 1, trivial: true},
	{name: "trivial-burst", path: "/wait/0", waves: 5, size: 100, trivial: true},
}

// A visitor is a user at one node, and the release that serves it there.
type visitor struct {
	addr, release string
	user          int
}

// visitors returns one for each release at each node, beginning with a passed one at the old node.
func (p *pair) visitors(tb testing.TB) (all []visitor) {
	tb.Helper()

	for _, release := range []string{newRelease, oldRelease} {
		user := 0

		fleettest.Eventually(tb, "both nodes give a user to "+release, func() error {
			for user = range users {
				first, _ := ask(tb, p.old, user, nil)
				if second, _ := ask(tb, p.next, user, nil); first == release && second == release {
					return nil
				}
			}

			return fmt.Errorf("none of %d", users)
		})

		all = append(all, visitor{p.old, release, user}, visitor{p.next, release, user})
	}

	return all
}

func (v visitor) other() string {
	return map[string]string{oldRelease: newRelease, newRelease: oldRelease}[v.release]
}

func (v visitor) expect(tb testing.TB, path string, status int, release string) {
	tb.Helper()

	resp, err := fleet.Get(tb.Context(), client, "http://"+v.addr+path, "X-Forwarded-For", headerOf(v.user).Get("X-Forwarded-For"))
	if resp.Status != status || strings.TrimSpace(string(resp.Body)) != release {
		tb.Errorf("%+v: %s got %d %q, %v, want %d from %s", v, path, resp.Status, resp.Body, err, status, release)
	}
}

// run requires that every request succeeds, and returns their median time.
func (l load) run(tb testing.TB, v visitor) time.Duration {
	tb.Helper()

	times := make([]time.Duration, l.waves*l.size)

	for wave := range l.waves {
		var requests sync.WaitGroup

		began := time.Now() // a request that waits for a processor before it is sent is late too

		for i := wave * l.size; i < (wave+1)*l.size; i++ {
			requests.Go(func() {
				v.expect(tb, fmt.Sprint(l.path, "?", i), http.StatusOK, v.release)
				times[i] = time.Since(began)
			})
		}

		requests.Wait()
	}

	slices.Sort(times)

	return times[len(times)/2]
}

// startOnAndOff holds two rollouts at 50%, one with passing and one without.
func startOnAndOff(tb testing.TB) (on, off []visitor) {
	tb.Helper()

	without := startPairWith(tb, fleettest.New(tb), "--rollout-traffic=false", current(tb), current(tb), 50, 100)
	with := startPair(tb, fleettest.New(tb), current(tb), current(tb), 50, 100)

	return with.visitors(tb), []visitor{{addr: without.old, release: oldRelease}, {addr: without.next, release: newRelease}}
}

func TestOrdinaryServiceWithAndWithoutPassing(t *testing.T) {
	t.Parallel()

	for _, v := range slices.Concat(startOnAndOff(t)) {
		for _, l := range loads {
			l.waves = 1
			l.run(t, v)
		}

		for _, name := range []string{"/42", "/42.js"} {
			v.expect(t, "/only/"+v.release+name, http.StatusOK, v.release)
			v.expect(t, "/only/"+v.other()+name, http.StatusNotFound, v.release)
		}
	}
}

// BenchmarkOrdinary compares the time of a passed request with that of the same request without passing.
func BenchmarkOrdinary(b *testing.B) {
	on, off := startOnAndOff(b)
	visitors := map[string]visitor{"off": off[0], "passed": on[0]}

	for _, l := range loads {
		b.Run(l.name, func(b *testing.B) {
			ratio := compare(b, []hop{{name: "off"}, {name: "passed"}}, func(h hop) time.Duration { return l.run(b, visitors[h.name]) })
			if ratio > maxSlowdown && !l.trivial {
				b.Errorf("a passed request takes %.2f times as long, want at most %v", ratio, maxSlowdown)
			}
		})
	}
}
