package consensus_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// Two of three voters are lost. The third recovers a new cluster from its log, with a change that only the
// snapshot has. A node that kept running installs the snapshot, although its own log is complete.
func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		dir := t.TempDir()
		peers := []*peer{
			newPeer(t, n, open(t, dir)), newPeer(t, n, consensus.MemoryStore()), newPeer(t, n, consensus.MemoryStore()),
		}
		must(t, peers[0].Bootstrap(t.Context(), ids(peers...)))

		for _, p := range peers {
			p.run(t)
		}

		follower := newPeer(t, n, consensus.MemoryStore()).run(t)
		leader := leaderOf(t, peers...)
		must(t, leader.AddNonvoter(t.Context(), follower.ID()))
		wantRecords(t, propose(t, leader, 0, 30), 30, append(peers, follower)...)
		stopAll(t, peers...)

		store := reopen(t, dir, peers[0].store)
		machine := newRecorder()

		r, err := consensus.Recover(store, machine, nil)
		must(t, err)

		if len(r.Servers) != 4 || !r.Last.Covers(follower.Applied()) {
			t.Fatalf("the log has %v and ends at %v, want 4 servers and what the follower applied, %v", r.Servers, r.Last, follower.Applied())
		}

		records, _ := machine.state()

		state, err := json.Marshal(append(records, record{r.Next(), "30"}))
		must(t, err)
		must(t, r.Write([]segue.NodeID{follower.ID()}, bytes.NewReader(state)))
		must(t, store.Close())

		alone := newPeer(t, n, reopen(t, dir, store)).run(t)
		wantRecords(t, propose(t, leaderOf(t, alone), 31, 5), 36, alone, follower)
		wantServers(t, follower, ids(alone), ids(follower))
		stopAll(t, alone, follower)
		must(t, alone.store.Close())
	})
}

// A store without cluster state cannot be recovered.
func TestRecoverNothing(t *testing.T) {
	for name, s := range map[string]*consensus.Store{"memory": consensus.MemoryStore(), "a new directory": open(t, t.TempDir())} {
		if _, err := consensus.Recover(s, newRecorder(), nil); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("Recover of %s = %v, want %v", name, err, segue.ErrRefused)
		}
	}
}

func TestCovers(t *testing.T) {
	last := consensus.Position{Term: 3, Index: 10}

	for p, want := range map[consensus.Position]bool{
		{Term: 2, Index: 12}: true, {Term: 3, Index: 10}: true, {Term: 3, Index: 11}: false, {Term: 4, Index: 5}: false, {}: true,
	} {
		if got := last.Covers(p); got != want {
			t.Errorf("%v covers %v: %v, want %v", last, p, got, want)
		}
	}
}
