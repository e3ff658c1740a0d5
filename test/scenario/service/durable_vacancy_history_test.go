//go:build scenarios

package service_test

import (
	"bytes"
	"context"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/store"
)

// rotateInSecondCluster runs two clusters in turn, of which the second rotates the cookie. It returns the retired cookie.
func (s *site) rotateInSecondCluster(t *testing.T, file string) string {
	t.Helper()

	first := s.Start(s.founder(file))
	add(t, first, "k", 1)
	must(t, s.Stop(first))

	second := s.Start(s.founder(file))
	retired := s.retireCookie(t, second, file)
	must(t, s.Stop(second))

	return retired
}

func TestRetiredCookieIsRefusedDuringATakeover(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		file := testcluster.NewCookieFile(t)
		stale := s.founder("")
		stale.Cookie = s.rotateInSecondCluster(t, file)

		outdated := s.Launch(stale)
		s.Advance(10 * time.Second)
		s.wantRefused(outdated, foreign)

		cfg, left := s.founder(file), new(atomic.Int32)
		cfg.Store = failingAfter{cfg.Store, left}
		next := s.Launch(cfg)
		s.Advance(10 * time.Second)
		s.wantRefused(outdated, foreign)

		left.Store(math.MaxInt32)
		s.Advance(time.Minute)
		add(t, next, "k", 2)
	})
}

// A damagedIdentity reports the identity keys of the bound cluster as damaged.
type damagedIdentity struct {
	store.Store

	prefix []byte
}

func (d damagedIdentity) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	page, err := d.Store.Scan(ctx, shard, q)

	for i, r := range page.Records {
		if shard == metadataShard && !q.KeysOnly && bytes.HasPrefix(r.Key, d.prefix) {
			return store.Page{Records: page.Records[:i]}, &store.DamagedError{Shard: shard, Key: r.Key}
		}
	}

	return page, err
}

func TestDamagedRecordOfTheCookieIsNoEvidence(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		file := testcluster.NewCookieFile(t)
		s.rotateInSecondCluster(t, file)

		cfg := s.founder(file)
		bound, err := cfg.Store.Cluster(t.Context())
		must(t, err)

		cfg.Store = damagedIdentity{cfg.Store, append([]byte{'i'}, bound.ID[:]...)}
		next := s.Launch(cfg)
		s.Advance(time.Minute)
		must(t, next.Ready(t.Context()))
	})
}

// Segue 0.6.0 neither records its cookie nor deletes the record of the cluster before it.
func TestCookieRetiredUnderSegue060LocksNoClusterOut(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		file := testcluster.NewCookieFile(t)
		first := s.Start(s.founder(file))
		add(t, first, "k", 1)
		must(t, s.Stop(first))

		cfg := s.founder(file)
		cfg.Store = releasedWriter{cfg.Store}
		second := s.Start(cfg)
		s.retireCookie(t, second, file)
		must(t, s.Stop(second))

		cfg = s.founder(file)
		cfg.Store = failingAfter{cfg.Store, new(atomic.Int32)}
		s.Launch(cfg)
		s.Advance(20 * time.Second)
		s.crash()

		next := s.Launch(s.founder(file))
		s.Advance(time.Minute)
		must(t, next.Ready(t.Context()))
		add(t, next, "k", 2)
	})
}
