//go:build scenarios

package storage_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

var durable = node.Config{Durability: node.DurabilitySync}

func eachStore(t *testing.T, test func(s *admissionSite)) {
	t.Helper()

	for name, shared := range map[string]bool{"embedded": false, "shared": true} {
		t.Run(name, func(t *testing.T) {
			simulateAdmission(t, durable, func(s *admissionSite) {
				s.disk = memstore.New(memstore.Config{Shared: shared})
				test(s)
			})
		})
	}
}

// deleteRecord removes the special process from the store, under its shard's current token.
func (s *admissionSite) deleteRecord() {
	db := s.disk.Open()
	defer db.Close()

	bound, err := db.Cluster(s.t.Context())
	s.check(errors.Join(err, db.Bind(s.t.Context(), bound)))

	batch := []store.Batch{{Shard: shardOf(special), Ops: []store.Op{store.DeletePrefix([]byte("p" + special + "\x00"))}}}

	err = db.Write(s.t.Context(), batch)
	if stale, is := errors.AsType[*store.StaleError](err); is {
		batch[0].Token = stale.Current[batch[0].Shard]
		err = db.Write(s.t.Context(), batch)
	}

	s.check(err)
}

func TestMissingRecordIsRefused(t *testing.T) {
	eachStore(t, func(s *admissionSite) {
		s.MustStop(s.populate(s.start("host", "1.0.0")))
		s.deleteRecord()

		n := s.start("host", "1.0.0")
		s.wantLost(n, special)
		s.MustStop(n)

		n = s.start("host", "1.0.0")
		s.wantLost(n, special)
		s.accept(n, special)
	})
}

// An olderStore omits the data that Segue 0.4.0 does not write: the coverage, and the declaration that the coverage is maintained.
type olderStore struct{ store.Store }

func (o olderStore) Write(ctx context.Context, batches []store.Batch) error {
	batches = slices.Clone(batches)

	for i := range batches {
		ops := slices.DeleteFunc(slices.Clone(batches[i].Ops), func(op store.Op) bool { return string(op.Key) == "c" })
		for j := range ops {
			if string(ops[j].Value) == "c" {
				ops[j].Value = nil
			}
		}

		batches[i].Ops = ops
	}

	return o.Store.Write(ctx, batches)
}

func TestCoverageThatAnOlderVersionLeftIsIgnored(t *testing.T) {
	eachStore(t, func(s *admissionSite) {
		s.MustStop(s.populate(s.start("host", "1.0.0")))

		s.older = true
		n := s.start("host", "1.0.0")
		_, err := s.call(n, special, deposit{Closes: true})
		s.check(err)
		s.balances[special] = 0
		s.MustStop(n)

		s.older = false
		s.wantLost(s.start("host", "1.0.0"))
	})
}

func TestRewindOfAQuarantinedProcessIsRecorded(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
		s.disk = memstore.New(memstore.Config{Shared: true})
		n := s.populate(s.start("old", "2.0.0"))
		s.start("new", "3.0.0")
		s.deposit(n, special, tooLarge)
		s.rollOut("3.0.0")
		s.awaitQuarantine()

		rewind := s.disk.Backup()
		s.deposit(n, special, 1)
		s.Advance(3 * time.Second)
		s.Kill(n)
		rewind()
		s.start("old", "2.0.0")

		if losses := s.losses(); len(losses) != 1 || losses[0].Shard != shardOf(special) || s.status().Health == admin.Healthy {
			s.t.Errorf("the status is %s with the losses %+v, want the loss of %s", s.status().Health, losses, special)
		}
	})
}

func TestLossOutlastsAMove(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
		s.disk = memstore.New(memstore.Config{Shared: true})
		n := s.start("first", "1.0.0")
		rewind := s.disk.Backup()
		s.Kill(s.populate(n))
		rewind()

		n = s.start("first", "1.0.0")
		next := s.start("second", "1.0.0")
		s.MustStop(n)

		all := slices.Sorted(maps.Keys(s.balances))
		s.wantLost(next, all...)
		s.accept(next, all...)
	})
}

// The lost process returns to the node that has stored it, before or after its shard.
func TestQuarantinedProcessIsRetainedBeforeItIsReplaced(t *testing.T) {
	simulateAdmission(t, durable, func(s *admissionSite) {
		holder := s.populate(s.start("old", "2.0.0"))
		s.deposit(holder, special, tooLarge)
		other := s.start("new", "3.0.0")
		s.rollOut("3.0.0")
		s.awaitQuarantine()
		s.Kill(holder)
		s.Advance(time.Minute)
		s.forceLeave(holder)

		holder = s.start("old", "2.0.0")
		s.MustStop(other)
		s.wantLost(holder, special)

		all, err := s.keeper.Admin().Copies(s.t.Context())
		if err != nil || len(all.Copies) != 1 || !slices.Contains(all.Copies[0].Shards, shardOf(special)) {
			s.t.Errorf("Copies() = %+v, %v; want one of the quarantined process", all, err)
		}
	})
}
