package consensus_test

import (
	"bytes"
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// A running follower recovers alone. The former leader, which was cut off with entries that
// were never committed, follows it although its own log was longer.
func TestRefound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		peers := form(t, n, 3)
		former := leaderOf(t, peers...)
		wantRecords(t, propose(t, former, 0, 30), 30, peers...)

		var rest []*peer

		for _, p := range peers {
			if p != former {
				rest = append(rest, p)
			}
		}

		base := rest[0]
		n.isolate(former.ID())
		stopAll(t, rest[1])

		for range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, _, err := former.Propose(ctx, []byte("uncommitted"))

			cancel()
			wantErr(t, "Propose without a majority", err, segue.ErrOutcomeUnknown)
		}

		machine := newRecorder()
		r, err := base.Recover(machine)
		must(t, err)

		records, _ := machine.state()
		state, err := json.Marshal(records)
		must(t, err)
		must(t, base.Refound(t.Context(), r, ids(former), bytes.NewReader(state)))

		index := propose(t, leaderOf(t, base), 30, 5)

		n.heal(former.ID())
		wantRecords(t, index, 35, base, former)
		wantServers(t, former, ids(base), ids(former))
		stopAll(t, base, former)
	})
}

// A recovery that has missed an entry changes nothing.
func TestRefoundAfterTheLogGrew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := form(t, newNetwork(), 3)
		leader := leaderOf(t, peers...)

		r, err := leader.Recover(newRecorder())
		must(t, err)
		propose(t, leader, 0, 1)

		wantErr(t, "Refound", leader.Refound(t.Context(), r, nil, bytes.NewReader([]byte("[]"))), segue.ErrRetry)
		wantRecords(t, propose(t, leader, 1, 1), 2, peers...)

		if end, err := leader.LogEnd(); err != nil || end != leader.Applied() || end == (consensus.Position{}) {
			t.Errorf("LogEnd() = %v, %v, want %v", end, err, leader.Applied())
		}

		stopAll(t, peers...)
	})
}
