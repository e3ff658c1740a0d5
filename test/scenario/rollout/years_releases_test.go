//go:build scenarios || simulation

package rollout_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

var releases = flag.Int("releases", cycle, "number of releases in TestReleases; from 200 on, growth is checked too")

// Each cycle of releases has three schema changes, a retirement of their steps, and a rotation.
const cycle = 5

// A lifetime is one service from its first release on. Its keeper is never restarted.
type lifetime struct {
	*testcluster.Cluster

	t            *testing.T
	dir          string
	database     *memstore.Disk // nil with embedded stores
	keeper, host *testcluster.Node
	hostConfig   node.Config

	games, accounts history
	writes          map[string]int // acknowledged
	tokens          int            // rotations so far
}

// It is not parallel, because it measures the heap.
func TestReleases(t *testing.T) {
	for name, shared := range map[string]bool{"embedded": false, "shared": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLifetime(t, shared)
				sizes := growth{}

				for n := 1; n <= *releases; n++ {
					l.release(n)

					if n%cycle == 0 {
						l.verify()
					}

					if n%sampleEvery == 0 {
						l.measure(sizes, n)
					}
				}

				l.Kill(l.host)
				l.host = l.Start(l.config(*releases))
				l.verify()

				if losses, err := l.keeper.Admin().Losses(t.Context()); err != nil || len(losses) > 0 {
					t.Errorf("losses are %+v: %v", losses, err)
				}

				if *releases >= 200 {
					sizes.check(t)
				}
			})
		})
	}
}

func newLifetime(t *testing.T, shared bool) *lifetime {
	t.Helper()

	l := &lifetime{t: t, dir: t.TempDir(), games: first, accounts: first, writes: map[string]int{}}
	l.Cluster = testcluster.New(t, testcluster.Config{Latency: time.Millisecond, PollInterval: 100 * time.Millisecond})

	if shared {
		l.database = memstore.New(memstore.Config{Shared: true})
	}

	l.keeper = l.Start(node.Config{
		Name: "keeper", DataDir: filepath.Join(l.dir, "keeper"), Shards: 2, Voters: 1, Logger: slog.New(slog.DiscardHandler),
	})
	l.host = l.Start(l.config(0))

	for _, address := range addresses(slices.Concat(games, accounts)) {
		must(t, l.write(l.host, address))
	}

	return l
}

// config gives each release a new node with a shared store, and otherwise one of two lasting disks.
func (l *lifetime) config(n int) node.Config {
	name := fmt.Sprint("host", n%2)
	cfg := node.Config{
		Name: name, Release: fmt.Sprintf("1.%d.0", n), Kinds: kindsOf(l.games, l.accounts, 0), Shards: 2, Voters: 1,
		DataDir: filepath.Join(l.dir, name), CookieFile: filepath.Join(l.dir, name+".cookie"), Logger: slog.New(slog.DiscardHandler),
		Durability: node.DurabilitySync, PassivateAfter: time.Second,
		AdminToken: fmt.Sprintf("%s-%d\n%[1]s-%[3]d", testcluster.AdminToken, l.tokens+1, l.tokens),
	}

	if l.database != nil {
		cfg.Store, cfg.DataDir = l.database.Open(), filepath.Join(l.dir, cfg.Release)
	}

	l.copyFile(l.CookieFile(), cfg.CookieFile)
	l.hostConfig = cfg

	return cfg
}

func (l *lifetime) copyFile(from, to string) {
	b, err := os.ReadFile(from)
	must(l.t, errors.Join(err, os.WriteFile(to, b, 0o600)))
}

func (l *lifetime) write(through *testcluster.Node, address string) error {
	_, err := node.Call[struct{}](l.t.Context(), through.Node, address, write{})
	l.writes[address]++

	return err
}

// release deploys release n.
func (l *lifetime) release(n int) {
	var restart []string

	switch n % cycle {
	case 4:
		l.retireSteps()
	case 0:
		l.rotate()
	default:
		if n == *releases/2/cycle*cycle+2 {
			l.games.restart, restart = l.games.head, games
		}

		l.games.head++
		l.accounts.head++
	}

	old, oldDir := l.host, l.hostConfig.DataDir
	l.host = l.Launch(l.config(n))
	l.Await("the new node has joined", func() bool {
		members, _ := l.keeper.Admin().Members(l.t.Context())

		return slices.ContainsFunc(members, func(m admin.Member) bool { return m.Release == l.hostConfig.Release && m.Incarnation != 0 })
	})

	stop := l.load()
	l.rollOut(admin.StartRequest{To: l.hostConfig.Release, BakeMS: 500, AcceptRestart: restart})
	l.WaitReady(l.host)
	l.MustStop(old)
	must(l.t, stop())

	for _, address := range addresses(restart) {
		l.writes[address] = 0
	}

	for _, kind := range games {
		must(l.t, l.write(l.host, fmt.Sprint(kind, "/", n%keys)))
	}

	if l.database != nil {
		must(l.t, os.RemoveAll(oldDir))
	}

	l.Advance(3 * time.Second)
}

// load writes to half of the accounts until stop is called. The others are never written again.
func (l *lifetime) load() (stop func() error) {
	ctx, cancel := context.WithCancel(l.t.Context())
	done := make(chan error, 1)

	go func() {
		var err error
		for i := 0; err == nil && clock.Pause(ctx, 50*time.Millisecond); i++ {
			err = l.write(l.host, fmt.Sprint(accounts[i%2], "/", i%(keys/2)))
		}

		done <- err
	}()

	return func() error {
		cancel()

		return <-done
	}
}

func (l *lifetime) rollOut(r admin.StartRequest) {
	var ro admin.Rollout

	r.RequestID = r.To

	l.Eventually(func() (err error) {
		ro, err = l.keeper.Admin().StartRollout(l.t.Context(), r)

		return err
	})
	l.Eventually(func() error {
		now, err := l.keeper.Admin().Rollout(l.t.Context(), ro.Revision)
		if err == nil && (now.Phase != admin.Completed || now.Ledger.Quarantined > 0) {
			return fmt.Errorf("the rollout is %+v", now)
		}

		return err
	})
}

// retireSteps removes the steps that the cluster reports as needless after a rewrite, which must be all.
func (l *lifetime) retireSteps() {
	_, err := l.keeper.Admin().Rewrite(l.t.Context(), admin.RewriteRequest{}, nil)
	must(l.t, err)

	report, err := l.keeper.Admin().StoredVersions(l.t.Context())
	if err != nil || len(report.Kinds) != 4 || slices.ContainsFunc(report.Kinds, func(k admin.StoredKind) bool { return k.Needed != k.Head }) {
		l.t.Fatalf("after a rewrite, stored versions are %+v: %v", report, err)
	}

	l.games.oldest, l.accounts.oldest = l.games.head, l.accounts.head
}

// rotate replaces the cookie now, and the older admin token with the next release.
func (l *lifetime) rotate() {
	l.tokens++

	next := l.CookieFile() + identity.NextSuffix
	_, err := identity.WriteCookieFile(next)
	must(l.t, err)
	l.copyFile(next, l.hostConfig.CookieFile+identity.NextSuffix)

	for _, want := range []string{"install", "use", "remove"} {
		if got, err := l.host.Admin().RotateCookie(l.t.Context(), admin.RotateRequest{}); err != nil || got.Step != want {
			l.t.Fatalf("the rotation is at %+v, want step %s: %v", got, want, err)
		}
	}
}

func (l *lifetime) verify() {
	for address, want := range l.writes {
		if got, err := writesOf(l.t, l.host.Node, address); err != nil || got != want {
			l.t.Fatalf("in release %s, %s has %d writes, want %d: %v", l.hostConfig.Release, address, got, want, err)
		}
	}
}
