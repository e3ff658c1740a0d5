//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

const (
	inUse   = "in use by another running cluster"
	foreign = "belongs to another installation"

	metadataShard = segue.ShardID(1 << 31)
)

// founder returns the recommended settings for a node that forms its own cluster on the site's database.
func (s *site) founder(cookieFile string) node.Config {
	s.t.Helper()

	cfg, err := node.LoadConfig([]string{
		"--auto-rollout", "--rollout-gates", "answers,errors,latency,resources", "--rollout-traffic", "--durability", "async", "--cookie-file", "unused",
	}, nil, io.Discard)
	if err != nil {
		s.t.Fatal(err)
	}

	cfg.Name, cfg.Shards = "", 8
	cfg.Join, cfg.CookieFile = []string{}, cookieFile
	cfg.Kinds, cfg.Store = release("1.0.0").Kinds, s.database.Open()
	cfg.GatewayToken = "gateway-token"

	return cfg
}

func (s *site) wantRefused(n *seguetest.Node, reason string) {
	s.t.Helper()

	if err := n.Ready(s.t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("the readiness is %v, want %q", err, reason)
	}
}

// A cutOff is a connection whose writes fail while it is down.
type cutOff struct {
	store.Store

	down *atomic.Bool
}

func (c cutOff) Write(ctx context.Context, batches []store.Batch) error {
	if c.down.Load() {
		return fmt.Errorf("%w: no route to host", store.ErrUnavailable)
	}

	return c.Store.Write(ctx, batches)
}

func (c cutOff) Bind(ctx context.Context, cluster store.Cluster) error {
	if c.down.Load() {
		return fmt.Errorf("%w: no route to host", store.ErrUnavailable)
	}

	return c.Store.Bind(ctx, cluster)
}

// A releasedWriter writes what Segue 0.6.0 does: no heartbeats, and empty identity keys.
type releasedWriter struct{ store.Store }

func (r releasedWriter) Write(ctx context.Context, batches []store.Batch) error {
	var kept []store.Batch

	for _, b := range batches {
		ops := b.Ops
		b.Ops = nil

		for _, op := range ops {
			switch metadata := b.Shard >= metadataShard; {
			case metadata && op.Key[0] == 'l', metadata && op.Key[0] == 'i' && op.Kind != store.OpPut:
			case metadata && op.Key[0] == 'i':
				b.Ops = append(b.Ops, store.Put(op.Key, nil))
			default:
				b.Ops = append(b.Ops, op)
			}
		}

		kept = append(kept, b)
	}

	return r.Store.Write(ctx, kept)
}

func TestRunningClusterKeepsItsDatabase(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var down atomic.Bool

		cfg := s.founder("")
		cfg.Store = cutOff{cfg.Store, &down}
		production := s.Start(cfg)
		add(t, production, "k", 1)

		staging := s.Launch(s.founder(""))
		s.Advance(2 * time.Minute)
		s.wantRefused(staging, inUse)

		down.Store(true)
		s.Advance(20 * time.Second)
		down.Store(false)
		s.Advance(time.Minute)

		s.wantRefused(staging, inUse)
		add(t, production, "k", 2)
	})
}

// While the database is read-only, the waiting cluster can read that the heartbeats have ceased.
func TestRunningClusterKeepsADatabaseThatWasReadOnly(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var productionDown, stagingDown atomic.Bool

		cfg := s.founder("")
		cfg.Store = cutOff{cfg.Store, &productionDown}
		production := s.Start(cfg)
		add(t, production, "k", 1)

		cfg = s.founder("")
		cfg.Store = cutOff{cfg.Store, &stagingDown}
		staging := s.Launch(cfg)
		s.Advance(10 * time.Second)

		productionDown.Store(true)
		stagingDown.Store(true)
		s.Advance(45 * time.Second)
		stagingDown.Store(false)
		s.Advance(2 * time.Second)
		productionDown.Store(false)
		s.Advance(time.Minute)

		s.wantRefused(staging, inUse)
		add(t, production, "k", 2)
	})
}

func TestStoppedInstallationKeepsItsDatabase(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := s.founder("")
		cfg.DataDir = t.TempDir()
		production := s.Start(cfg)
		add(t, production, "k", 1)
		must(t, s.Stop(production))

		staging := s.Launch(s.founder(testcluster.NewCookieFile(t)))
		s.Advance(10 * time.Minute)
		s.wantRefused(staging, foreign)

		add(t, s.Start(cfg), "k", 2)
	})
}

// A failingAfter is a connection that breaks after a number of writes.
type failingAfter struct {
	store.Store

	writes *atomic.Int32
}

func (f failingAfter) Write(ctx context.Context, batches []store.Batch) error {
	if f.writes.Add(-1) < 0 {
		return fmt.Errorf("%w: no route to host", store.ErrUnavailable)
	}

	return f.Store.Write(ctx, batches)
}

// A new cluster binds the database some writes before it records its cookie.
func TestInstallationKeepsItsDatabaseDuringATakeover(t *testing.T) {
	for writes := range int32(3) {
		t.Run(fmt.Sprint(writes, " writes"), func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				former := s.Start(s.founder(""))
				add(t, former, "k", 1)
				must(t, s.Stop(former))

				cfg, left := s.founder(""), new(atomic.Int32)
				left.Store(writes)
				cfg.Store = failingAfter{cfg.Store, left}
				next := s.Launch(cfg)
				s.Advance(10 * time.Second)

				staging := s.Launch(s.founder(testcluster.NewCookieFile(t)))
				s.Advance(time.Minute)
				s.wantRefused(staging, foreign)

				left.Store(math.MaxInt32)
				s.Advance(time.Minute)
				add(t, next, "k", 2)
			})
		})
	}
}

func TestNewClusterFencesASilentFormer(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		var down atomic.Bool

		cfg := s.founder("")
		cfg.Durability, cfg.Store = node.DurabilitySync, cutOff{cfg.Store, &down}
		former := s.Start(cfg)
		add(t, former, "k", 1)

		next := s.Launch(s.founder(""))
		s.Advance(10 * time.Second)
		s.wantRefused(next, inUse)

		down.Store(true)
		s.Advance(35 * time.Second)
		must(t, next.Ready(t.Context()))
		add(t, next, "k", 2)
		down.Store(false)

		if err := ask(t, former, "k", "end"); err == nil {
			t.Error("the former cluster acknowledged a write")
		}

		if err := s.Stop(former); err == nil || !strings.Contains(err.Error(), "taken over") {
			t.Errorf("the former node ended with %v", err)
		}
	})
}

func TestInstallationFormsAgain(t *testing.T) {
	for name, c := range map[string]struct {
		end    func(*site, *seguetest.Node)
		within time.Duration
	}{
		"stopped": {func(s *site, n *seguetest.Node) { must(s.t, s.Stop(n)) }, 4 * time.Second},
		"lost":    {func(s *site, _ *seguetest.Node) { s.crash() }, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				former := s.Start(s.founder(""))
				add(t, former, "k", 1)
				s.Advance(2 * time.Second)
				c.end(s, former)

				next := s.Launch(s.founder(""))
				s.Advance(c.within)
				must(t, next.Ready(t.Context()))
				add(t, next, "k", 2)
			})
		})
	}
}

// retireCookie rotates a node's cookie, waits until the database has recorded that, and returns the former cookie.
func (s *site) retireCookie(t *testing.T, n *seguetest.Node, file string) string {
	t.Helper()

	old, err := os.ReadFile(file)
	must(t, err)

	_, err = identity.WriteCookieFile(file + identity.NextSuffix)
	must(t, err)

	for range 3 {
		_, err := n.Admin().RotateCookie(t.Context(), admin.RotateRequest{})
		must(t, err)
	}

	s.Advance(2 * time.Second)

	return strings.TrimSpace(string(old))
}

func TestDatabaseFollowsARotatedCookie(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		file := testcluster.NewCookieFile(t)
		former := s.Start(s.founder(file))
		add(t, former, "k", 1)

		stale := s.founder("")
		stale.Cookie = s.retireCookie(t, former, file)

		s.crash()

		stale.Store = s.database.Open()
		outdated := s.Launch(stale)
		s.Advance(time.Minute)
		s.wantRefused(outdated, foreign)

		add(t, s.Start(s.founder(file)), "k", 2)
	})
}

// A released version records no cookie and no heartbeat, so only its commits show that it runs.
func TestDatabaseOfAReleasedVersion(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := s.founder("")
		cfg.Store = releasedWriter{cfg.Store}
		former := s.Start(cfg)
		next := s.Launch(s.founder(testcluster.NewCookieFile(t)))

		for i := range int64(30) {
			add(t, former, "k", i+1)
			s.Advance(2 * time.Second)
		}

		s.wantRefused(next, inUse)
		must(t, s.Stop(former))
		s.Advance(35 * time.Second)
		add(t, next, "k", 31)
	})
}
