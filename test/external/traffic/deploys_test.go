//go:build e2e

package traffic_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/external/traffic/nginx"
)

var (
	deploys = flag.Int("deploys", 1, "the number of deploys")
	busy    = flag.Bool("busy", false, "other programs saturate the machine, so the latency gate gets its most tolerant limit")
)

const (
	replicas    = 3
	healthEvery = 500 * time.Millisecond
	judged      = 100 // requests on each release, from which the gates judge a route
)

// slowly waits for a deploy, without adding to the load.
var slowly = fleet.Poller{Timeout: 5 * time.Minute, Interval: 500 * time.Millisecond}

func TestMain(m *testing.M) { fleettest.Main(m, runShop) }

// A server is a node with its health check.
type server struct {
	*fleet.Node

	ready      atomic.Bool
	stopChecks func()
}

// A site runs one release at a time, alternately on the two halves of the upstreams.
type site struct {
	t         *testing.T
	fleet     *fleettest.Fleet
	upstreams []string
	serving   []*server
}

// launch starts the nodes of a release, with empty data directories.
func (s *site) launch(generation int) (started []*server) {
	var seeds []string

	for i := range replicas {
		started = append(started, &server{Node: s.fleet.NewNode(fmt.Sprintf("%s-%d", releaseOf(generation), i))})
	}

	for _, n := range slices.Concat(s.serving, started) {
		seeds = append(seeds, n.Addrs.Gossip)
	}

	args := []string{
		"--production", "--rollout-stage-time", "15s", "--rollout-bake", "25s", "--rollout-local-paths", healthPath,
		"--shards", "20", "--join", strings.Join(seeds, ","),
	}

	if generation == 0 {
		args = append(args, "--expect", fmt.Sprint(replicas))
	}

	if *busy {
		args = append(args, "--rollout-gates", "answers,errors,latency=1024x,resources")
	}

	for i, n := range started {
		addr := s.upstreams[generation%2*replicas+i]
		fleettest.Must(s.t, n.Start(fleettest.Self([]string{"RELEASE=" + releaseOf(generation), "HTTP_ADDR=" + addr}, args...)))
		s.watch(n, addr)
	}

	return started
}

// watch checks a node's health as a monitor would, without a well-known User-Agent. The node itself must answer, and stay ready
// once it is.
func (s *site) watch(n *server, addr string) {
	var checks sync.WaitGroup

	ctx, stop := context.WithCancel(s.t.Context())
	n.stopChecks = func() {
		stop()
		checks.Wait()
	}

	s.t.Cleanup(n.stopChecks)

	checks.Go(func() {
		monitor := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}

		for listening := false; clock.Pause(ctx, healthEvery); {
			resp, err := fleet.Get(ctx, monitor, "http://"+addr+healthPath)
			listening = listening || resp.Status != 0

			switch {
			case ctx.Err() != nil || !listening:
			case resp.Header.Get("Served-By") != addr, err != nil && n.ready.Load():
				s.t.Errorf("the health check of %s at %s got the header %v and the error %v", n.Name, addr, resp.Header, err)
			case err == nil:
				n.ready.Store(true)
			}
		}
	})
}

func allReady(servers []*server) error {
	for _, n := range servers {
		if !n.ready.Load() {
			return errors.New(n.Name + " is not ready")
		}
	}

	return nil
}

// deploy replaces the nodes as an orchestrator does, by readiness and SIGTERM. It returns the rollout as of the signal.
func (s *site) deploy(generation int) admin.Rollout {
	started := s.launch(generation)

	var ro admin.Rollout

	fleettest.Until(s.t, slowly, "the new nodes are ready", func() error {
		ready := allReady(started)

		all, err := s.serving[0].Admin.Rollouts(s.t.Context())
		if i := slices.IndexFunc(all, func(ro admin.Rollout) bool { return ro.To == releaseOf(generation) }); i >= 0 {
			ro, err = s.serving[0].Admin.Rollout(s.t.Context(), all[i].Revision)
		}

		if ro.Phase == admin.RollingBack || ro.Phase == admin.RolledBack {
			s.t.Fatalf("%s is rolled back: %s\ngates: %+v\nmeasurements: %+v", ro.To, ro.Message, ro.Opinions, ro.Measurements)
		}

		return errors.Join(ready, err)
	})

	for _, n := range s.serving {
		n.stopChecks()
	}

	fleettest.Must(s.t, fleet.Stop(fleettest.Context(s.t, fleettest.Timeout), s.serving...))
	s.serving = started

	fleettest.Until(s.t, slowly, "the rollout has completed", func() error {
		_, err := fleettest.InPhase(s.t.Context(), s.serving[0].Admin, ro, admin.Completed)

		return err
	})

	return ro
}

// checkGates requires that every gate has passed the release, and that they had requests of both releases to compare.
func checkGates(t *testing.T, ro admin.Rollout) {
	t.Helper()

	for _, gate := range []string{"answers", "errors", "latency", "resources"} {
		if !slices.ContainsFunc(ro.Opinions, func(o admin.Opinion) bool { return strings.HasPrefix(o.Gate, gate) && o.Verdict == "pass" }) {
			t.Errorf("the gate %s has not passed %s: %+v", gate, ro.To, ro.Opinions)
		}
	}

	if ro.Measurements == nil {
		t.Fatalf("the rollout of %s has no measurements", ro.To)
	}

	routes := map[string]admin.RouteComparison{}
	for _, r := range ro.Measurements.Routes {
		routes[r.Pattern] = r
	}

	enough := []string{"GET /report", "POST /cart", "GET /assets/{name}"}
	if !*busy {
		enough = append(enough, "POST /upload") // a saturated machine slows its clients most
	}

	for _, pattern := range enough {
		if r := routes[pattern]; min(r.Old.Requests, r.New.Requests) < judged {
			t.Errorf("the gates had too few requests to judge %s: %+v", pattern, r)
		}
	}

	for _, pattern := range []string{"GET /{$}", "GET /coupons/{code}", "GET /cart/socket", "GET /cart/events", "POST " + twoWay.path()} {
		if routes[pattern].New.Requests == 0 {
			t.Errorf("the gates saw no request for %s on %s", pattern, ro.To)
		}
	}
}

// checkPassing requires that the deploy has exercised what it is meant to.
func checkPassing(t *testing.T, got tally) {
	t.Helper()

	kinds := []string{"page", "asset", "404", "write", "socket", "events", "upload", "rpc", "report"}
	for _, f := range featuresOf(got.target) {
		kinds = append(kinds, string(f))
	}

	for _, kind := range kinds {
		if got.passed[kind] == 0 {
			t.Errorf("none of %d requests of the kind %q was passed to %s", got.answered[kind], kind, got.target)
		}
	}

	if got.passedBack == 0 || got.lateAssets == 0 {
		t.Errorf("%d requests were passed back, and %d assets came from a former release; want some of both", got.passedBack, got.lateAssets)
	}
}

func sum(counts map[string]int) (total int) {
	for _, n := range counts {
		total += n
	}

	return total
}

// Releases that each add or remove a feature, deployed under mixed traffic behind the guide's nginx, fail no request and are not rolled back.
func TestGoodDeploysAreInvisible(t *testing.T) {
	s := &site{t: t, fleet: fleettest.New(t)}
	for range 2 * replicas {
		s.upstreams = append(s.upstreams, fleettest.Addr(t))
	}

	front, err := nginx.Start(t.Context(), s.fleet.Fleet, s.upstreams...)
	fleettest.Must(t, err)

	s.serving = s.launch(0)
	fleettest.Eventually(t, "the first release serves", func() error {
		_, err := fleet.Get(t.Context(), http.DefaultClient, "http://"+front.HTTP)

		return errors.Join(err, allReady(s.serving))
	})

	clients := gather(t, front)

	fleettest.Eventually(t, "the first release has a baseline", func() (err error) {
		clients.note(func(t *tally) {
			if min(t.answered["report"], t.answered["write"], t.answered["upload"]) < judged {
				err = fmt.Errorf("the responses are %v", t.answered)
			}
		})

		return err
	})

	for generation := 1; generation <= *deploys && !t.Failed(); generation++ {
		began := time.Now()

		clients.begin(releaseOf(generation))
		ro := s.deploy(generation)
		got := clients.begin("")

		f, added := editOf(generation)

		t.Logf("%s (%s: %t) after %v: %d responses, %d passed, %d passed back, %d assets of the former release",
			got.target, f, added, time.Since(began).Round(time.Second), sum(got.answered), sum(got.passed), got.passedBack, got.lateAssets)
		checkGates(t, ro)
		checkPassing(t, got)
	}

	t.Logf("%d acknowledged writes are in place", clients.audit())
}
