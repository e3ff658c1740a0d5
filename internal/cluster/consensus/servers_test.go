package consensus_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// TestConfigurationRules tries changes that must be refused, and repeats
// changes that were made.
func TestConfigurationRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		peers := form(t, n, 3)
		leader := leaderOf(t, peers...)
		follower := without(peers, leader)[0]
		fresh := newPeer(t, n, consensus.MemoryStore()).run(t)
		ctx := t.Context()

		wantErr(t, "promoting a stranger", leader.Promote(ctx, fresh.ID()), segue.ErrRefused)
		wantErr(t, "transfer to a stranger", leader.TransferTo(ctx, fresh.ID()), segue.ErrRefused)
		must(t, leader.AddNonvoter(ctx, fresh.ID()))
		must(t, leader.AddNonvoter(ctx, fresh.ID()))
		wantErr(t, "transfer to a nonvoter", leader.TransferTo(ctx, fresh.ID()), segue.ErrRefused)
		must(t, leader.Promote(ctx, fresh.ID()))
		must(t, leader.Promote(ctx, fresh.ID()))
		must(t, leader.AddNonvoter(ctx, fresh.ID())) // does not take the vote away
		wantServers(t, leader, ids(append(peers, fresh)...), nil)
		must(t, leader.Remove(ctx, fresh.ID()))
		must(t, leader.Remove(ctx, fresh.ID()))
		must(t, leader.TransferTo(ctx, leader.ID()))

		_, before, err := leader.Servers()
		must(t, err)

		wantErr(t, "the leader removing itself", leader.Remove(ctx, leader.ID()), segue.ErrRefused)
		wantErr(t, "adding no node", leader.AddNonvoter(ctx, segue.NodeID{}), segue.ErrBadRequest)
		wantErr(t, "adding at a follower", follower.AddNonvoter(ctx, fresh.ID()), segue.ErrRetry)
		wantErr(t, "removing at a follower", follower.Remove(ctx, fresh.ID()), segue.ErrRetry)
		wantErr(t, "transfer at a follower", follower.TransferTo(ctx, follower.ID()), segue.ErrRetry)
		wantErr(t, "barrier at a follower", follower.Barrier(ctx), segue.ErrRetry)
		wantErr(t, "a second bootstrap", leader.Bootstrap(ctx, ids(peers...)), segue.ErrRefused)

		if _, after, _ := leader.Servers(); after != before {
			t.Errorf("the configuration changed from index %d to %d by refused requests", before, after)
		}

		must(t, leader.Remove(ctx, follower.ID()))
		last := without(without(peers, leader), follower)[0]
		must(t, leader.Remove(ctx, last.ID()))
		wantErr(t, "removing the last voter", leader.Remove(ctx, leader.ID()), segue.ErrRefused)
		propose(t, leader, 0, 5)
		stopAll(t, append(peers, fresh)...)
	})
}

// TestTransferFails asks voters to lead that cannot, and proposes meanwhile.
func TestTransferFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		peers := form(t, n, 3)
		leader := leaderOf(t, peers...)
		away := without(peers, leader)[0]
		wantRecords(t, propose(t, leader, 0, 3), 3, peers...)

		n.isolate(away.ID())
		wantErr(t, "transfer to a voter that is away", leader.TransferTo(t.Context(), away.ID()), segue.ErrRetry)
		synctest.Wait() // raft admits proposals a moment later, but at the same time

		propose(t, leader, 3, 3) // which the voter does not have

		// Raft would refuse proposals for a second, and for ever after a second try.
		for i := range 3 {
			wantErr(t, "transfer to a voter that is behind", leader.TransferTo(t.Context(), away.ID()), segue.ErrRetry)
			synctest.Wait()
			propose(t, leader, 6+i, 1)
		}

		n.heal(away.ID())
		wantRecords(t, propose(t, leader, 9, 3), 12, peers...)

		if !leader.IsLeader() {
			t.Errorf("node %s does not lead any more", leader.ID())
		}

		stopAll(t, peers...)
	})
}

// TestRescue loses the new one of two voters; the old one must go on alone if it
// removes it within the lease.
func TestRescue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		leader := leaderOf(t, form(t, n, 1)...)
		fresh := newPeer(t, n, consensus.MemoryStore()).run(t)
		must(t, leader.AddNonvoter(t.Context(), fresh.ID()))
		wantRecords(t, propose(t, leader, 0, 10), 10, fresh)
		must(t, leader.Promote(t.Context(), fresh.ID()))
		n.isolate(fresh.ID())
		time.Sleep(300 * time.Millisecond) // of the second that the lease lasts
		must(t, leader.Remove(t.Context(), fresh.ID()))
		propose(t, leader, 10, 10)
		stopAll(t, leader, fresh)
	})
}

func TestTransferIsNoLossOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := form(t, newNetwork(), 3)
		wantRecords(t, propose(t, leaderOf(t, peers...), 0, 3), 3, peers...)

		done := make(chan struct{})

		for _, p := range peers {
			go func() {
				for {
					select {
					case <-p.LeaderChanged():
					case <-done:
						return
					}

					if _, ok := p.SettledLeader(); !ok {
						t.Errorf("node %s reports no leader", p.ID())
					}
				}
			}()
		}

		for range 5 {
			leader := leaderOf(t, peers...)
			if err := leader.TransferTo(t.Context(), without(peers, leader)[0].ID()); err != nil {
				t.Error(err)
			}

			time.Sleep(2 * time.Second) // one transfer ends before the next begins
		}

		close(done)
		synctest.Wait()
		stopAll(t, peers...)
	})
}

func TestVoterThatMissedAPromotionElectsTheNewVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		peers := form(t, n, 3)
		leader := leaderOf(t, peers...)
		behind, leaving := without(peers, leader)[0], without(peers, leader)[1]
		fresh := newPeer(t, n, consensus.MemoryStore()).run(t)

		must(t, leader.AddNonvoter(t.Context(), fresh.ID()))
		wantRecords(t, propose(t, leader, 0, 3), 3, append(peers, fresh)...)

		n.isolate(behind.ID())
		must(t, leader.Promote(t.Context(), fresh.ID()))
		must(t, leader.Remove(t.Context(), leaving.ID()))
		stopAll(t, leader, leaving)
		n.heal(behind.ID())

		wantRecords(t, propose(t, leaderOf(t, behind, fresh), 3, 3), 6, behind, fresh)
		stopAll(t, behind, fresh)
	})
}
