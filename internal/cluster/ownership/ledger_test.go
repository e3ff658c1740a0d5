package ownership_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The ledger of a rollout counts owners that died, by a fence or by another
// start, once each. Nodes without a shard do not count.
func TestLedgerCountsDeadOwners(t *testing.T) {
	f := formed(t, 2)
	f.place(a)

	start := ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}, At: 1}
	rev := f.want(ownership.Done, start).Revision

	dead := func() uint64 {
		ro, ok := f.table.Rollout(rev)
		if !ok {
			t.Fatal("the rollout is gone")
		}

		return ro.Ledger.Restarts
	}

	f.fence(b)

	if n := dead(); n != 0 {
		t.Errorf("a node without shards died: %d owners, want 0", n)
	}

	f.fence(a)
	f.fence(a)

	if n := dead(); n != 1 {
		t.Errorf("the owner died: %d owners, want 1", n)
	}

	f.join(a, 99) // it was counted

	if n := dead(); n != 1 {
		t.Errorf("it started again: %d owners, want 1", n)
	}
}

// A source dies during a rollout's handoff. Processes that reached the target count as moved and the rest as lost,
// which adds up to the original count.
func TestLedgerCountsEveryProcess(t *testing.T) {
	for _, tt := range []struct {
		name        string
		to          string // release of the target
		loss        ownership.ReportLoss
		moved, lost uint64
	}{
		{"everything had come", "1.0.1", ownership.ReportLoss{}, 5, 0},
		{"two had not", "1.0.1", ownership.ReportLoss{Count: 2, Names: []string{"cart/1", "cart/2"}}, 3, 2},
		{"nobody knows which had", "1.0.1", ownership.ReportLoss{All: true}, 0, 5},
		{"it went to a peer", "1.0.0", ownership.ReportLoss{Count: 2, Names: []string{"cart/1", "cart/2"}}, 0, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := formed(t, 2)
			f.place(a)
			f.want(ownership.Done, ownership.Join{Node: c, Start: 1, Name: "c", Release: tt.to, MaxLevel: 1, Hosting: true})
			f.want(ownership.Done, ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}, At: 1})
			f.want(ownership.Done, f.open(a, c, 1, false))
			f.fence(a)

			cmd := recoverTo(f, c)
			cmd.Known = 5
			f.want(ownership.Done, cmd)
			f.want(ownership.Done, cmd) // counted once

			if tt.lost > 0 {
				tt.loss.Shard = f.at()
				tt.loss.Node = a
				tt.loss.Inc = f.inc(a)
				f.want(ownership.Done, tt.loss)
				f.want(ownership.Done, tt.loss)
			}

			if l := f.table.Rollouts[0].Ledger; l.Moved != tt.moved || l.Lost != tt.lost {
				t.Errorf("%d moved and %d lost, want %d and %d", l.Moved, l.Lost, tt.moved, tt.lost)
			}
		})
	}
}
