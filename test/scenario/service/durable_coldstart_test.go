//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

// All nodes are lost with their disks while half of the shards have moved to the database.
func TestNewClusterReportsShardsThatTheDatabaseLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMigration(t, 1)
		m.addToAll(1)

		if _, err := m.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{50, 100}, StageMS: -1}); err != nil {
			t.Fatal(err)
		}

		m.Advance(time.Minute)

		moved, err := m.Admin().Owners(t.Context(), admin.OwnerFilter{Node: m.last().Name().String()})
		if err != nil || len(moved) != 4 {
			t.Fatalf("%d shards have moved (%v), want 4 of 8", len(moved), err)
		}

		m.Kill(m.Nodes()...)

		n := m.start(release("2.0.0"))
		served := 0

		eachKey(func(key string) {
			got, err := node.Ask[counter](t.Context(), n.Node, "c/"+key, "get", none{})
			if err == nil && got.N == 1 {
				served++
			} else if !errors.Is(err, segue.ErrProcessLost) {
				t.Errorf("%s = %d, %v; want 1 or %v", key, got.N, err, segue.ErrProcessLost)
			}
		})

		if losses, err := m.Admin().Losses(t.Context()); err != nil || len(losses) != 4 || served == 0 {
			t.Errorf("%d keys are served, and the losses are %+v, %v; want the 4 missing shards", served, losses, err)
		}
	})
}

func wantGeneration(t *testing.T, n *seguetest.Node, want uint64) {
	t.Helper()

	if status, err := n.Admin().Status(t.Context()); err != nil || status.Generation != want {
		t.Errorf("generation = %d, %v; want %d", status.Generation, err, want)
	}
}

func TestTokensRiseWithEachClusterOnADatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		n := s.start(release("1.0.0"))

		for i, generation := range []uint64{1, 1001, 2001} {
			add(t, n, "k", int64(i+1))
			wantGeneration(t, n, generation)
			n = s.reboot(n)
		}

		s.wantNoLosses()
	})
}

// Keepers have no store. Their leader asks a host for the first generation, or a later host raises the tokens.
func TestKeepersFormAClusterOnAUsedDatabase(t *testing.T) {
	for name, hostFirst := range map[string]bool{"with a host": true, "alone": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, true)
				add(t, s.start(release("1.0.0")), "k", 1)
				s.crash()

				keeper := func(name string) {
					s.Launch(node.Config{Name: name, Expect: 3})
					s.Advance(10 * time.Second)
				}

				keeper("a")
				keeper("b")

				if !hostFirst {
					keeper("c")
				}

				generation := node.Query("generation", func(t *node.Turn, _ *counter, _ none) (counter, error) {
					return counter{N: int64(t.Token().Generation)}, nil
				})
				host := s.Launch(on(t, s.database, "host", release("1.0.0", generation))) // it only joins

				if hostFirst {
					s.Advance(10 * time.Second)
					keeper("c")
				}

				s.WaitReady(host)
				add(t, host, "k", 2)
				wantGeneration(t, host, 1001)
				expect(t, host, "k", "generation", 1001)

				s.Kill(s.Nodes()...)
				wantGeneration(t, s.start(release("1.0.0")), 2001)
			})
		})
	}
}

// unreachableStore fails to report its cluster while it is down.
type unreachableStore struct {
	store.Store

	down *atomic.Bool
}

func (s unreachableStore) Cluster(ctx context.Context) (store.Cluster, error) {
	if s.down.Load() {
		return store.Cluster{}, fmt.Errorf("no route: %w", store.ErrUnavailable)
	}

	return s.Store.Cluster(ctx)
}

func TestFormationWaitsForTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		add(t, s.start(release("1.0.0")), "k", 1)
		s.crash()

		var down atomic.Bool

		down.Store(true)

		cfg := on(t, s.database, "host", release("1.0.0"))
		cfg.Store = unreachableStore{cfg.Store, &down}

		stopped := s.Launch(cfg)
		s.Advance(time.Minute)

		if why := probe(t, stopped, "/readyz"); !strings.Contains(why, "until the shared store can be read") || !strings.Contains(why, "no route") {
			t.Errorf("the node is not ready because of %q, want the store's error", why)
		}

		if err := s.Stop(stopped); err != nil {
			t.Errorf("stop while waiting: %v", err)
		}

		cfg.Store = unreachableStore{s.database.Open(), &down}
		n := s.Launch(cfg)
		s.Advance(time.Minute)
		down.Store(false)
		s.WaitReady(n)
		add(t, n, "k", 2)
		wantGeneration(t, n, 1001)
	})
}
