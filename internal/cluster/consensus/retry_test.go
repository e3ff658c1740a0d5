package consensus_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// However long a follower was cut off, it gets the log at once when it is back,
// whether it stayed a follower or became a candidate meanwhile. After a minute raft
// has reached the longest pause between its tries.
func TestFollowerIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const soon = 3 * time.Second

		n := newNetwork()
		peers := form(t, n, 3)
		leader := leaderOf(t, peers...)
		cut := without(peers, leader)[0]

		for i, away := range []time.Duration{time.Second, time.Minute, 5 * time.Minute} {
			n.isolate(cut.ID())
			propose(t, leader, 10*i, 10)
			<-time.After(away)
			n.heal(cut.ID())

			healed := time.Now()
			index := propose(t, leader, 10*i+5, 1)
			cut.machine.reach(t, index)

			if took := time.Since(healed); took > soon {
				t.Errorf("after %v away the follower gets the log %v later, want at most %v", away, took, soon)
			}
		}

		stopAll(t, peers...)
	})
}

// narrow is a slow connection that carries only short messages while its flag is set.
type narrow struct {
	net.Conn

	set *atomic.Bool
}

func (c narrow) Write(b []byte) (int, error) {
	if c.set.Load() && len(b) > 1000 {
		return 0, syscall.ETIMEDOUT
	}

	time.Sleep(100 * time.Millisecond) // heartbeats and entries overlap, so each gets a connection

	return c.Conn.Write(b)
}

// Heartbeats can pass on an old connection while the leader fails to open one for its entries.
func TestLeaderThatCannotReplicateIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults, configs := map[segue.NodeID]*atomic.Bool{}, map[segue.NodeID]*consensus.Config{}
		peers := form(t, newNetwork(), 3, func(c *consensus.Config) {
			fault, dial := new(atomic.Bool), c.Dial
			faults[c.Store.Identity().Node], configs[c.Store.Identity().Node] = fault, c

			c.Dial = func(ctx context.Context, to segue.NodeID) (net.Conn, error) {
				if fault.Load() {
					return nil, syscall.ETIMEDOUT
				}

				conn, err := dial(ctx, to)

				return narrow{conn, fault}, err
			}
		})
		leader := leaderOf(t, peers...)
		propose(t, leader, 0, 10)
		faults[leader.ID()].Store(true)

		if _, _, err := leader.Propose(t.Context(), make([]byte, 2000)); err == nil {
			t.Error("an entry that no follower got was committed")
		}

		if !leader.IsLeader() || !leader.Stranded(leader.Term()) {
			t.Error("the node is not a stranded leader")
		}

		for _, p := range peers {
			if got := p.Connects(t.Context(), leader.ID(), configs[p.ID()].Dial); got != (p != leader) {
				t.Errorf("node %s connects = %t, while node %s leads", p.ID(), got, leader.ID())
			}
		}

		// If the others split their votes until it campaigns again, the node may win a later term. It then resigns once more, as
		// in a cluster.
		for terms := 0; leader.IsLeader() && terms < 5; terms++ {
			term := leader.Term()
			leader.Resign(term)
			time.Sleep(30 * time.Second) // simulated: the leader's lease and several elections

			if leader.IsLeader() && leader.Term() == term {
				t.Fatalf("the node still leads in term %d", term)
			}
		}

		if next := leaderOf(t, peers...); next == leader {
			t.Error("the node still leads")
		} else {
			propose(t, next, 10, 1)
		}

		stopAll(t, peers...)
	})
}

func TestResignedLeaderIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heartbeat := 200 * time.Millisecond // the first node times out before the others, so it would win every election
		peers := form(t, newNetwork(), 3, func(c *consensus.Config) {
			c.Timing = consensus.Timing{Heartbeat: heartbeat, Election: time.Second}
			heartbeat = time.Second
		})
		leader := leaderOf(t, peers...)

		time.Sleep(time.Second) // voters refuse pre-votes just after an election
		leader.Resign(leader.Term())
		time.Sleep(5 * time.Second) // covers an election

		next := leaderOf(t, peers...)
		if next == leader {
			t.Error("the node leads again")
		}

		propose(t, next, 0, 1)
		stopAll(t, peers...)
	})
}

func TestResignedLeaderReturnsIfNoOtherCanWin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		peers := form(t, n, 3)
		leader := leaderOf(t, peers...)
		term := leader.Term()
		others := slices.DeleteFunc(slices.Clone(peers), func(p *peer) bool { return p == leader })

		n.isolate(others[0].ID())
		leader.Resign(leader.Term())

		if _, _, err := leader.Propose(t.Context(), []byte("only the leader's log has this")); err == nil {
			t.Error("an entry was committed after the resignation")
		}

		if next := leaderOf(t, leader, others[1]); next != leader || next.Term() <= term {
			t.Errorf("node %s leads in term %d; want node %s after term %d", next.ID(), next.Term(), leader.ID(), term)
		}

		stopAll(t, peers...)
	})
}
