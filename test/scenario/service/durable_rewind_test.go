//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
)

func TestRewoundStoreIsWrittenAgain(t *testing.T) {
	for _, busy := range []bool{false, true} {
		t.Run(fmt.Sprint("busy=", busy), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, true)
				cfg := release("1.0.0")
				cfg.Kinds = append(cfg.Kinds, shelfKind())

				n := s.start(cfg)
				eachKey(func(key string) { add(t, n, key, 1) })
				add(t, n, "ended", 1)
				tell(t, n, fill{0, 2})

				rewind := s.database.Backup()

				eachKey(func(key string) { add(t, n, key, 2) })
				expect(t, n, "ended", "end", 1)
				tell(t, n, fill{2, 4})
				s.Advance(5 * time.Minute) // the ended process is deleted
				rewind()

				if busy { // a later write must not hide the gap
					add(t, n, "later", 1)
				}

				s.Advance(3 * time.Second)
				s.wantNoLosses()

				n = s.reboot(n)
				eachKey(func(key string) { add(t, n, key, 3) })
				wantError(t, n, "ended", "get", segue.ErrNotFound)
				wantInventory(t, n, inventory{Turns: 2, Boxes: 4, Count: 4})
				s.wantNoLosses()
			})
		})
	}
}

func TestStopFinishesARepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		cfg := release("1.0.0")
		cfg.Kinds = append(cfg.Kinds, shelfKind())

		n := s.start(cfg)
		tell(t, n, fill{0, 2})

		rewind := s.database.Backup()

		tell(t, n, fill{2, 4})
		rewind()
		tell(t, n, fill{4, 6})

		if err := s.Stop(n); err != nil {
			t.Fatal(err)
		}

		n = s.boot(s.configs[n])
		wantInventory(t, n, inventory{Turns: 3, Boxes: 6, Count: 6})
		s.wantNoLosses()
	})
}

func TestRewoundPassiveProcessesAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		cfg := release("1.0.0")
		cfg.PassivateAfter = time.Second

		n := s.start(cfg)
		add(t, n, "older", 1)

		rewind := s.database.Backup()

		add(t, n, "older", 2)
		add(t, n, "born", 1)
		s.Advance(time.Minute)
		rewind()

		s.wantLoss("c/older")
		s.wantLoss("c/born")
		wantStatus(s, "unaccepted")
		add(t, n, "older", 2) // its client's session goes on
		wantError(t, n, "born", "get", segue.ErrProcessLost)
	})
}

func TestRewindWhileTheNodeIsDownIsReported(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := release("1.0.0")
		cfg.DataDir = t.TempDir()

		n := s.start(cfg)
		add(t, n, "k", 1)

		for round := range 2 { // the second follows an acceptance
			rewind := s.disk(n).Backup()

			add(t, n, "k", 2)
			s.crash() // before the cluster has recorded that write
			rewind()

			n = s.boot(s.configs[n])
			expect(t, n, "k", "get", 1)
			acceptLoss(s, round+1)
		}

		n = s.reboot(n)
		add(t, n, "k", 2)
		acceptLoss(s, 0)
	})
}

// acceptLoss accepts the losses, of which there must be a total and one unaccepted, or none for 0.
func acceptLoss(s *site, total int) {
	s.t.Helper()

	losses, err := s.Admin().Losses(s.t.Context())
	if err != nil || (total > 0 && len(losses) != total) || (losses[0].Accepted == 0) != (total > 0) {
		s.t.Fatalf("losses: %+v, %v; want %d", losses, err, total)
	}

	if _, err := s.Admin().AcceptLosses(s.t.Context(), admin.AcceptRequest{All: true, Seen: losses[0].Index}); err != nil {
		s.t.Fatal(err)
	}
}

func TestHeirOfADeadOwnerReportsARewind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		first := s.start(release("1.0.0"))
		add(t, first, "k", 1)

		rewind := s.database.Backup()

		add(t, first, "k", 2)
		s.Advance(2 * time.Second)
		s.Kill(first)
		rewind()

		heir := s.start(release("1.0.0"))
		s.wantLoss("going back in time")
		expect(t, heir, "k", "get", 1)
	})
}

// unauditedStore keeps its node from checking the shards that it receives for a rewind.
type unauditedStore struct{ store.Store }

func (s unauditedStore) Get(ctx context.Context, shard segue.ShardID, key []byte) ([]byte, error) {
	if string(key) == "o" {
		<-ctx.Done()

		return nil, ctx.Err()
	}

	return s.Store.Get(ctx, shard, key)
}

// An owner crashes before it has checked its shards. Its heir must not report a rewind from before the last check.
func TestAcceptedRewindIsNotReportedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		first := s.start(release("1.0.0"))
		add(t, first, "k", 1)

		rewind := s.database.Backup()

		add(t, first, "k", 2)
		s.Advance(2 * time.Second)
		s.Kill(first)
		rewind()

		second := s.start(release("1.0.0"))
		s.wantLoss("going back in time")
		acceptLoss(s, 1)
		add(t, second, "k", 2)

		s.wrap = func(_ string, opened store.Store) store.Store { return unauditedStore{opened} }
		third := s.start(release("1.0.0"))
		s.wrap = nil

		if err := s.Stop(second); err != nil {
			t.Fatal(err)
		}

		s.Kill(third)
		add(t, s.start(release("1.0.0")), "k", 3)
		acceptLoss(s, 0)
	})
}

// The rewind undoes the check by the second owner. The third crashes before its own check, so the fourth must
// find the second owner's writes missing.
func TestRewindOfAnIntermediateOwnerIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		first := s.start(release("1.0.0"))
		add(t, first, "k", 1)
		s.Advance(2 * time.Second)
		s.Kill(first)

		rewind := s.database.Backup()

		second := s.start(release("1.0.0"))
		add(t, second, "k", 2)
		s.Advance(2 * time.Second)
		s.Kill(second)
		rewind()

		s.wrap = func(_ string, opened store.Store) store.Store { return unauditedStore{opened} }
		third := s.start(release("1.0.0"))
		s.wrap = nil

		s.Advance(time.Minute)
		s.wantNoLosses()
		s.Kill(third)

		s.start(release("1.0.0"))
		s.wantLoss("going back in time")
	})
}

func TestMirrorRepairsARewind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		a, b := s.start(release("1.0.0", node.Mirrors(1))), s.start(release("1.0.0", node.Mirrors(1)))
		eachKey(func(key string) { add(t, a, key, 1) })
		s.Advance(time.Minute)

		rewind := s.database.Backup()

		eachKey(func(key string) { add(t, a, key, 2) })
		s.Advance(2 * time.Second)
		s.Kill(a)
		rewind()
		s.Advance(time.Minute)
		s.wantNoLosses()

		b = s.reboot(b)
		eachKey(func(key string) { add(t, b, key, 3) })
	})
}

// The source's last writes are lost just before its shards move, and the target continues them.
func TestRewindDuringAHandoff(t *testing.T) {
	for _, delay := range []time.Duration{0, 300 * time.Millisecond, 600 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, true)
				a, b := s.start(release("1.0.0")), s.start(release("2.0.0"))
				eachKey(func(key string) { add(t, a, key, 1) })
				s.Advance(5*time.Second + delay)

				rewind := s.database.Backup()

				eachKey(func(key string) { add(t, a, key, 2) })
				rewind()

				if err := s.Stop(a); err != nil {
					t.Fatal(errors.Join(errors.New("the drain failed"), err))
				}

				s.Advance(5 * time.Second)
				s.wantNoLosses()

				b = s.reboot(b)
				eachKey(func(key string) { add(t, b, key, 3) })
			})
		})
	}
}
