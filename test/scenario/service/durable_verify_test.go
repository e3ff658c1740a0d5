//go:build scenarios

package service_test

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

// A forgetfulStore confirms the writes of the process c/victim without making them, while forgets is set.
type forgetfulStore struct {
	store.Store

	forgets *atomic.Bool
}

func (s forgetfulStore) Write(ctx context.Context, batches []store.Batch) error {
	batches = slices.Clone(batches)

	for i := range batches {
		batches[i].Ops = slices.DeleteFunc(slices.Clone(batches[i].Ops), func(op store.Op) bool {
			return s.forgets.Load() && bytes.Contains(op.Key, []byte("c/victim"))
		})
	}

	return s.Store.Write(ctx, batches)
}

func TestStopRewritesWhatTheStoreMissed(t *testing.T) {
	for name, c := range map[string]struct {
		stored  int64 // writes before the missed one
		passive bool  // the other processes have left memory
	}{
		"a creation":              {},
		"an update":               {stored: 2},
		"among passive processes": {stored: 2, passive: true},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				var forgets atomic.Bool

				s.wrap = func(_ string, inner store.Store) store.Store { return forgetfulStore{inner, &forgets} }

				cfg := release("1.0.0")
				cfg.Shards = 1

				if c.passive {
					cfg.PassivateAfter = time.Minute
				}

				n := s.start(cfg)
				eachKey(func(key string) { add(t, n, key, 1) })
				s.Advance(3 * time.Minute)

				for i := range c.stored {
					add(t, n, "victim", i+1)
				}

				for range 2 { // after the restart, the reply table must answer the request
					forgets.Store(true)

					if got, err := addOnce(t, n, "missed", "victim"); err != nil || got != c.stored+1 {
						t.Fatalf("the missed write = %d, %v; want %d", got, err, c.stored+1)
					}

					forgets.Store(false)

					if err := s.Stop(n); err != nil {
						t.Fatal(err)
					}

					n = s.boot(s.configs[n])
				}

				add(t, n, "victim", c.stored+2)
				eachKey(func(key string) { add(t, n, key, 2) })
				s.wantNoLosses()
			})
		})
	}
}

// A stop also rewrites the writes that a mirror's store has missed, because a restart may resume from that store.
func TestStopRewritesWhatAMirrorsStoreMissed(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a test
		var forgets atomic.Bool

		s.wrap = func(_ string, inner store.Store) store.Store { return forgetfulStore{inner, &forgets} }

		cfg := release("1.0.0")
		cfg.Shards, cfg.Mirrors = 1, 1

		nodes := []*seguetest.Node{s.start(cfg), s.start(cfg)}
		add(t, nodes[0], "other", 1)
		s.Advance(10 * time.Second)

		forgets.Store(true)
		add(t, nodes[0], "victim", 1)
		forgets.Store(false)

		if err := s.Stop(nodes...); err != nil {
			t.Fatal(err)
		}

		for _, n := range nodes {
			if _, err := s.disk(n).Open().Get(t.Context(), 0, []byte("pc/victim\x00")); err != nil {
				t.Errorf("the store of %s lacks the process: %v", s.configs[n].Name, err)
			}
		}
	})
}
