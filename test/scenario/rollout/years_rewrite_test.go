//go:build scenarios || simulation

package rollout_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/store"
)

func TestRewriteRetiresSteps(t *testing.T) {
	t.Parallel()
	eachSetup(t, true, func(t *testing.T, s *service) {
		t.Helper()

		rewrite := func(limit time.Duration, r admin.RewriteRequest) (admin.Rewrite, error) {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()

			return s.Admin().Rewrite(ctx, r, nil)
		}

		old, next := s.begin(), s.Start(s.config("b", "1.1.0", first, history{oldest: 1, head: 3}))
		ro := s.bake("1.1.0")

		_, err := rewrite(time.Minute, admin.RewriteRequest{})
		refused(t, err, "finalize or abort")
		s.finalize(ro)

		_, err = rewrite(time.Minute, admin.RewriteRequest{})
		refused(t, err, "nodes run versions 1 and 3")
		must(t, s.Stop(old))
		s.Advance(3 * time.Second)
		s.awaitStored("ledger", fmt.Sprintf("1 [{1 %d}]", keys))

		_, err = rewrite(time.Minute, admin.RewriteRequest{Kind: "leger"})
		refused(t, err, `no running release defines kind "leger"`)

		const rate, seconds = 4, 3

		_, err = rewrite(seconds*time.Second, admin.RewriteRequest{Rate: rate})
		if err == nil {
			t.Fatal("the rewrite has exceeded its rate")
		}

		s.Advance(2 * time.Second)

		rest, err := rewrite(time.Minute, admin.RewriteRequest{})
		if before := 2*keys - int(rest.Rewritten); err != nil || before < rate*(seconds-1) || before > rate*(seconds+1) {
			t.Fatalf("the second run is %+v, so the first rewrote %d: %v", rest, before, err)
		}

		for _, kind := range accounts {
			s.awaitStored(kind, fmt.Sprintf("3 [{3 %d}]", keys))
		}

		s.Kill(next)
		s.Start(s.config("b", "1.2.0", first, history{oldest: 3, head: 3}))
		s.expect(2, addresses(accounts)...)
	})
}

type slowScans struct {
	store.Store

	delay *atomic.Int64
}

func (s slowScans) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	clock.Pause(ctx, time.Duration(s.delay.Load()))

	return s.Store.Scan(ctx, shard, q)
}

func TestCountDoesNotWaitForTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64

		s := newService(t, setup{durable: true})
		cfg := s.config("a", "1.0.0", second, second)
		cfg.Store = slowScans{cfg.Store, &delay}
		s.Start(cfg)
		s.write(write{}, addresses(games)...)
		delay.Store(int64(10 * time.Second))

		report, err := s.Admin().StoredVersions(t.Context())
		if err != nil || report.Uncounted != 2 || report.Kinds[0].Needed != 0 {
			t.Fatalf("the first report is %+v, want no counts and no verdict: %v", report, err)
		}

		s.Advance(20 * time.Second)
		s.awaitStored("game", fmt.Sprintf("2 [{2 %d}]", keys))
	})
}
