package consensus_test

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// afterCrash returns a number from a copy of a store's directory.
func afterCrash(t *testing.T, s *consensus.Store, key string) uint64 {
	t.Helper()
	synctest.Wait()

	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(s.Dir())))

	n, err := consensus.RaftView(open(t, dir)).GetUint64([]byte(key))
	must(t, err)

	return n
}

// campaignOnHeldDisk has a follower campaign whose writes wait until release is called. The other voters are fast.
func campaignOnHeldDisk(t *testing.T) (candidate *peer, rest []*peer, release func()) {
	t.Helper()

	candidate, rest = onDisk(t, newNetwork(), open(t, t.TempDir()))
	must(t, candidate.TransferTo(t.Context(), rest[0].ID()))
	time.Sleep(time.Second)

	held := make(chan struct{})

	consensus.SetFault(candidate.store, func(string) error { <-held; return nil })
	must(t, candidate.Campaign(t.Context(), candidate.Term()))

	return candidate, rest, func() { close(held) }
}

func TestCandidateLeadsOnlyWithItsVoteOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, rest, release := campaignOnHeldDisk(t)

		time.Sleep(consensus.DefaultHeartbeat / 2)

		if p.IsLeader() || rest[1].Term() != p.Term() {
			t.Errorf("before its write, the candidate is %v in term %d, and a voter in %d", p.Progress().State, p.Term(), rest[1].Term())
		}

		release()

		for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
			if got := afterCrash(t, p.store, key); got != p.Term() || !p.IsLeader() {
				t.Errorf("the %v of term %d has stored the %s %d", p.Progress().State, p.Term(), key, got)
			}
		}

		stopAll(t, append(rest, p)...)
	})
}

func TestLateVotesElectNoSecondLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, rest, release := campaignOnHeldDisk(t)

		time.Sleep(10 * consensus.DefaultHeartbeat)

		leader := leaderOf(t, rest...)

		release()

		if stored := afterCrash(t, p.store, "CurrentTerm"); p.IsLeader() || !leader.IsLeader() || stored != leader.Term() {
			t.Errorf("the late candidate is %v with the stored term %d, want a follower in %d", p.Progress().State, stored, leader.Term())
		}

		stopAll(t, append(rest, p)...)
	})
}

// The stalled voter is reachable, so the candidate keeps its election open. It needs the vote that it has missed.
func TestCandidateAsksAgainWhileAVoterIsStalled(t *testing.T) {
	for _, outage := range []time.Duration{time.Millisecond, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			stalled, rest := onDisk(t, n, open(t, t.TempDir()))
			time.Sleep(time.Second) // simulated: lets all voters learn of the leader and finish their writes

			held := make(chan struct{})

			consensus.SetFault(stalled.store, func(string) error { <-held; return nil })
			n.isolate(rest[1].ID())
			must(t, rest[0].Campaign(t.Context(), rest[0].Term()))
			time.Sleep(outage) // simulated: the requests for its vote fail meanwhile
			n.heal(rest[1].ID())

			healed := time.Now()

			leaderOf(t, rest...)

			if took := time.Since(healed); took > 5*consensus.DefaultHeartbeat {
				t.Errorf("after an outage of %v, two healthy voters had no leader for %v", outage, took)
			}

			close(held)
			stopAll(t, append(rest, stalled)...)
		})
	}
}

// A leader may yield to a voter that has not received its promotion yet. That candidate never votes for itself.
func TestCandidateWithoutAVoteBlocksNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		leader, p := leaderOf(t, form(t, n, 1)...), newPeer(t, n, open(t, t.TempDir())).run(t)

		must(t, leader.AddNonvoter(t.Context(), p.ID()))
		p.machine.reach(t, propose(t, leader, 0, 1))
		n.isolate(leader.ID())

		id := []byte(leader.ID().String())
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id}

		must(t, consensus.Deliver(p.Raft, &raft.TimeoutNowRequest{RPCHeader: header}).Error)
		time.Sleep(10 * consensus.DefaultHeartbeat) // simulated: outlasts any election that is not extended

		out := consensus.Deliver(p.Raft, &raft.RequestPreVoteRequest{RPCHeader: header, Term: p.Term() + 1, LastLogTerm: p.Term()})
		if vote, ok := out.Response.(*raft.RequestPreVoteResponse); !ok || !vote.Granted {
			t.Errorf("the pre-vote of the %v is %+v (%v), want it granted", p.Progress().State, out.Response, out.Error)
		}

		stopAll(t, leader, p)
	})
}
