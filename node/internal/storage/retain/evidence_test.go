//go:build scenarios

package retain_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestLossCountsAfterItHasLeftTheHistory(t *testing.T) {
	t.Parallel()

	for _, loss := range []ownership.LossSummary{{Unaccepted: true}, {Accepted: 9}} {
		table := ownership.Table{Shards: make([]ownership.Shard, 1), Evicted: map[segue.ShardID]ownership.LossSummary{0: loss}}

		if next := retain.Logged(&table, 0); !next.Lacks(disposal.Copy{Since: 5}) {
			t.Errorf("after %+v, Logged() = %+v, want a successor that lacks state", loss, next)
		}
	}
}

func TestMemoryIsRetainedIfTheDatabaseWasEmptied(t *testing.T) {
	t.Parallel()

	for name, then := range map[string]func(*site){
		"busy": func(s *site) { _, _ = s.write(1, 0) },
		"idle": func(*site) {},
	} {
		database := memstore.New(memstore.Config{Shared: true})
		empty := database.Backup()

		inSite(t, name, node.Config{Expect: 1, Durability: node.DurabilitySync, Store: database.Open()}, func(s *site) {
			empty()
			then(s)

			if err := s.Stop(s.nodes[0]); err == nil || !strings.Contains(err.Error(), ".retained") {
				s.t.Fatalf("Run() = %v, want the name of a file", err)
			}

			path := s.files(0, "*.retained")[0]

			s.dirs[0], s.cfg.Store = s.t.TempDir(), database.Open()
			s.WaitReady(s.boot(0))
			s.restore(path, admin.RestoreMissing)
			s.wantIntact()
		})
	}
}

func TestMemoryIsRetainedIfTheStoreFailsAtTheStop(t *testing.T) {
	t.Parallel()

	for name, level := range map[string]node.Durability{"unsynced writes": node.DurabilityAsync, "unrepaired rewind": node.DurabilitySync} {
		database := memstore.New(memstore.Config{Shared: true})
		full := &fullStore{Store: database.Open()}

		inSite(t, name, node.Config{Expect: 1, Durability: level, Store: full}, func(s *site) {
			s.Advance(2 * time.Second)

			rewind := database.Backup()
			full.on.Store(level == node.DurabilityAsync)

			_, err := s.write(1, 0)
			s.must(err)
			full.on.Store(true)

			if level == node.DurabilitySync {
				rewind()
			}

			s.Advance(2 * time.Second)

			if err := s.Stop(s.nodes[0]); err == nil || !strings.Contains(err.Error(), ".retained") {
				s.t.Errorf("Run() = %v, want the name of a file", err)
			}
		})
	}
}

// A fullStore can refuse all writes.
type fullStore struct {
	store.Store

	on atomic.Bool
}

func (f *fullStore) Write(ctx context.Context, batches []store.Batch) error {
	if f.on.Load() {
		return store.ErrUnavailable
	}

	return f.Store.Write(ctx, batches)
}
