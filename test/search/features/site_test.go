//go:build scenarios

package features_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/orchestrator"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const (
	guideFlags = "--production --durability async"
	shards     = 8
	stageTime  = 8 * time.Second
	latency    = time.Millisecond
	bakeTime   = 5 * time.Second

	tick    = 500 * time.Millisecond // of the orchestrator and its readiness probes
	preStop = time.Second            // between a pod's removal from the load balancer and its SIGTERM

	httpPort    = ":80"
	gatewayPort = ":7952"
)

// A site runs the service as Kubernetes does, behind a load balancer that reaches only ready pods.
type site struct {
	*testcluster.Cluster
	*plan

	t      *testing.T
	began  time.Time
	log    testcluster.Log
	ledger ledger
	http   *http.Client
	pages  map[string]*program // by version

	backends atomic.Pointer[[]string]
	undone   atomic.Bool // the operator has turned against the new release

	template *release
	pods     []*pod
	created  int
}

type pod struct {
	*testcluster.Node

	release            *release
	ip                 string
	ready, terminating bool
	stopGoroutines     func()
}

func newSite(t *testing.T, p *plan) *site {
	t.Helper()

	s := &site{
		Cluster: testcluster.New(t, testcluster.Config{Latency: latency, PollInterval: tick}).Protect(), plan: p, t: t, began: time.Now(),
		ledger: ledger{debts: map[string][]debt{}}, pages: map[string]*program{oldVersion: compile(p.base), newVersion: compile(p.next)},
	}

	balancer := s.Host("balancer")
	s.http = &http.Client{Transport: &http.Transport{
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return balancer.Dial(ctx, addr) },
		MaxIdleConnsPerHost: clientCount,
	}}

	t.Cleanup(func() {
		s.http.CloseIdleConnections()

		for _, p := range s.pods {
			p.stopGoroutines()
		}
	})

	return s
}

func (s *site) notef(format string, args ...any) string {
	text := fmt.Sprintf("%v: %s", time.Since(s.began).Round(time.Millisecond), fmt.Sprintf(format, args...))
	fmt.Fprintln(&s.log, "TEST", text)

	return text
}

func (s *site) failf(format string, args ...any) {
	text := s.notef("FAILURE "+format, args...)

	s.ledger.locked(func() { s.ledger.failures = append(s.ledger.failures, text) })
}

func (s *site) launch() {
	s.created++

	cfg, err := node.LoadConfig(strings.Fields(guideFlags), []string{
		"SEGUE_COOKIE_FILE=" + s.CookieFile(), "SEGUE_DATA_DIR=" + s.t.TempDir(), "SEGUE_GATEWAY_TOKEN=" + gatewayToken,
		fmt.Sprint("SEGUE_SHARDS=", shards), fmt.Sprint("SEGUE_ROLLOUT_STAGE_TIME=", stageTime), fmt.Sprint("SEGUE_ROLLOUT_BAKE=", bakeTime),
	}, io.Discard)
	fleettest.Must(s.t, err)

	code, mux := compile(s.template), http.NewServeMux()

	cfg.Name = fmt.Sprint("pod", s.created)
	cfg.Release, cfg.Kinds = code.version, code.built
	cfg.Machine, cfg.Logger = cfg.Name, slog.New(slog.NewTextHandler(&s.log, nil)).With("machine", cfg.Name)
	cfg.Memory = func() (used, limit uint64) { return 0, 0 } // the nodes share one program

	if s.created <= s.replicas {
		cfg.Expect = s.replicas
	}

	p := &pod{release: s.template, ip: s.Host(cfg.Name).IP()}
	p.Node = s.LaunchWith(cfg, testcluster.NodeOptions{Server: &http.Server{Addr: p.ip + httpPort, Handler: mux}})
	code.mount(p.Node.Node, mux)

	var running sync.WaitGroup

	ctx, cancel := context.WithCancel(s.t.Context())
	p.stopGoroutines = func() {
		cancel()
		running.Wait()
	}

	for _, target := range code.goroutines {
		running.Go(func() { s.sweep(ctx, code, target) })
	}

	s.notef("%s starts with %s", cfg.Name, code.version)
	s.pods = append(s.pods, p)
}

func (s *site) status(p *pod) orchestrator.Status {
	return orchestrator.Status{Updated: p.release == s.template, Ready: p.ready, Terminating: p.terminating}
}

// reconcile makes one pass of the orchestrator, and reports whether only the template's release runs, all of it ready.
func (s *site) reconcile() (settled bool) {
	s.Advance(tick)

	s.pods = slices.DeleteFunc(s.pods, func(p *pod) bool {
		if p.Returned() && (!p.terminating || p.Wait() != nil) {
			s.failf("%s has exited: %v", p.Name(), p.Wait())
			p.stopGoroutines()
		}

		return p.Returned()
	})

	for _, p := range s.pods {
		if ready := !p.terminating && p.Ready(s.t.Context()) == nil; ready != p.ready {
			p.ready = ready
			s.notef("%s is ready: %t", p.Name(), ready)
		}
	}

	pass := orchestrator.Reconcile(orchestrator.Deployment{Replicas: s.replicas, MaxSurge: s.surge}, s.pods, s.status)
	if s.undone.Load() && s.template == s.next {
		pass = orchestrator.Plan[*pod]{} // the operator has paused the update
	}

	for _, p := range pass.Terminate {
		s.notef("%s is terminated", p.Name())
		p.terminating = true
		p.stopGoroutines()
		time.AfterFunc(preStop, p.Terminate)
	}

	for range pass.Create {
		s.launch()
	}

	s.balance()

	_, pending := orchestrator.Pending(s.pods, s.status)

	return !pending
}

func (s *site) balance() {
	var backends []string

	for _, p := range s.pods {
		if p.ready && !p.terminating {
			backends = append(backends, p.ip)
		}
	}

	if len(backends) > 0 {
		s.backends.Store(&backends)
	}
}

// contact returns the oldest pod that stays.
func (s *site) contact() *pod { return find(s.pods, func(p *pod) bool { return !p.terminating }) }
