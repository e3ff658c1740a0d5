package cluster_test

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// A faultyHost opens no connection while its fault is set, and its old ones then carry only short messages.
type faultyHost struct {
	*memnet.Host

	fault *atomic.Bool
}

func (h faultyHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if h.fault.Load() {
		return nil, syscall.ETIMEDOUT
	}

	conn, err := h.Host.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}

	return narrowConn{conn, h.fault, 1000}, nil
}

type narrowConn struct {
	net.Conn

	fault *atomic.Bool
	limit int
}

func (c narrowConn) Write(b []byte) (int, error) {
	if c.fault.Load() && len(b) > c.limit {
		return 0, syscall.ETIMEDOUT
	}

	return c.Conn.Write(b)
}

// Heartbeats can pass on an old connection while the leader fails to open one for its entries.
func TestLeaderThatCannotConnectStepsDownOnlyForANodeThatCan(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		faulty         int // the leader is the first
		sick, replaced bool
	}{
		"only the leader cannot connect": {faulty: 1, replaced: true},
		"one follower can":               {faulty: 2, replaced: true},
		"no node can":                    {faulty: 3},
		"the leader is also sick":        {faulty: 3, sick: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				var sick atomic.Bool

				bed, faults := simulated(t), map[*memnet.Host]*atomic.Bool{}
				bed.wrap = func(h *memnet.Host) gossip.Network {
					faults[h] = new(atomic.Bool)

					return faultyHost{h, faults[h]}
				}

				healthy := cluster.Config{Keys: keys(t), Voters: 3, Profile: func() (p ownership.Profile) { return p }}
				nodes := bed.voters(t, sickWhile(healthy, &sick, "its disk is full"), healthy, healthy)
				leader, term := nodes[0], nodes[0].Status().Term

				bed.network.Delay(func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond })
				time.Sleep(20 * time.Second) // heartbeats and entries overlap, so each gets a connection

				for _, n := range nodes[:c.faulty] {
					faults[n.host].Store(true)
				}

				long := ownership.Fence{Node: segue.NodeID{1}, Inc: 1, Reason: strings.Repeat("x", 1000)}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)

				defer cancel()

				if _, err := leader.Propose(ctx, long); err == nil {
					t.Fatal("an entry that no follower got was committed")
				}

				sick.Store(c.sick)
				time.Sleep(20 * time.Second) // covers the leader's decision and an election

				s := nodes[2].Status()
				if kept := s.Leader == leader.ID() && s.Term == term; s.Leader.IsZero() || kept == c.replaced {
					t.Errorf("node %s leads in term %d after node %s in term %d; want replaced = %t", s.Leader, s.Term, leader.ID(), term, c.replaced)
				}

				for _, fault := range faults {
					fault.Store(false)
				}

				time.Sleep(5 * time.Second) // the leader must not mistake the end of the fault for a difference between the nodes

				if now := nodes[2].Status().Term; !c.sick && now != s.Term {
					t.Errorf("the term has changed from %d to %d after the fault", s.Term, now)
				}
			})
		})
	}
}

// A selectiveHost opens no connection while closed is set. Its old ones to a peer carry only short messages while narrow says so.
type selectiveHost struct {
	*memnet.Host

	closed atomic.Bool
	narrow sync.Map // IP address -> *atomic.Bool
}

func (h *selectiveHost) narrowTowards(ip string) *atomic.Bool {
	flag, _ := h.narrow.LoadOrStore(ip, new(atomic.Bool))

	return flag.(*atomic.Bool)
}

func (h *selectiveHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if h.closed.Load() {
		return nil, syscall.ETIMEDOUT
	}

	ip, _, _ := strings.Cut(addr, ":")

	return faultyHost{h.Host, h.narrowTowards(ip)}.Dial(ctx, addr)
}

// The only voter that the leader can still ask lacks an entry. It may not campaign, but the other voter can win with its vote.
func TestStrandedLeaderStepsDownOnTheWordOfALaggingVoter(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		bed, hosts := simulated(t), map[*memnet.Host]*selectiveHost{}
		bed.wrap = func(h *memnet.Host) gossip.Network {
			hosts[h] = &selectiveHost{Host: h}

			return hosts[h]
		}

		cfg := cluster.Config{Keys: keys(t), Voters: 3}
		nodes := bed.voters(t, cfg, cfg, cfg)
		leader := nodes[0]
		lagging, current := nodes[1], nodes[2]

		bed.network.Delay(func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond })
		time.Sleep(20 * time.Second) // simulated: heartbeats and entries overlap, so each gets a connection

		hosts[leader.host].closed.Store(true)
		hosts[leader.host].narrowTowards(lagging.host.IP()).Store(true)

		if _, err := leader.Propose(t.Context(), ownership.Fence{Node: segue.NodeID{1}, Inc: 1, Reason: strings.Repeat("x", 1000)}); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second) // simulated: the current voter applies the entry
		bed.network.Reject(leader.host, current.host)
		time.Sleep(20 * time.Second) // simulated: covers the leader's decision and an election

		if now := lagging.Status().Leader; now.IsZero() || now == leader.ID() {
			t.Errorf("node %s leads; want another than node %s", now, leader.ID())
		}
	})
}

// A limitedHost can lose the ability to open connections, and that to send long messages, separately.
type limitedHost struct {
	*memnet.Host

	closed, narrow atomic.Bool
}

func (h *limitedHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if h.closed.Load() {
		return nil, syscall.ETIMEDOUT
	}

	conn, err := h.Host.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}

	return narrowConn{conn, &h.narrow, 2000}, nil // enough for a handshake
}

// A leader with lossy links loses its quorum now and then. If it is elected again, its heartbeats pass, but not its first entry.
func TestSickLeaderThatLostItsQuorumDoesNotKeepLeading(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var sick atomic.Bool

		bed, hosts := simulated(t), map[*memnet.Host]*limitedHost{}
		bed.wrap = func(h *memnet.Host) gossip.Network {
			hosts[h] = &limitedHost{Host: h}

			return hosts[h]
		}

		healthy := cluster.Config{Keys: keys(t), Voters: 3, Profile: func() (p ownership.Profile) { return p }}
		nodes := bed.voters(t, sickWhile(healthy, &sick, "its links lose packets"), healthy, healthy)
		leader, term := nodes[0], nodes[0].Status().Term
		closeOthers := func(closed bool) {
			for _, n := range nodes[1:] {
				hosts[n.host].closed.Store(closed)
			}
		}

		closeOthers(true) // only the leader can win an election
		hosts[leader.host].narrow.Store(true)
		sick.Store(true)
		bed.network.CutWhere(func(memnet.Way) bool { return true })
		bed.network.Reset(func(memnet.Way) bool { return true })

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		var proposals sync.WaitGroup

		for range 8 { // together too long for the leader's connections
			proposals.Go(func() {
				if _, err := leader.Propose(ctx, ownership.Fence{Node: segue.NodeID{1}, Inc: 1, Reason: strings.Repeat("x", 1000)}); err == nil {
					t.Error("an entry that no follower got was committed")
				}
			})
		}

		proposals.Wait()

		poll(t, "the leader loses its quorum", func() bool { return leader.Status().Leader != leader.ID() })
		bed.network.CutWhere(func(memnet.Way) bool { return false })
		time.Sleep(4500 * time.Millisecond) // covers an election, but not the abstention

		if now := leader.Status().Term; now != term {
			t.Errorf("the sick node is in term %d; want no campaign after term %d", now, term)
		}

		poll(t, "the only possible winner leads again", func() bool {
			s := nodes[2].Status()

			return s.Leader == leader.ID() && s.Term > term
		})
		closeOthers(false)
		time.Sleep(20 * time.Second) // covers the leader's decision and an election

		if now := nodes[2].Status().Leader; now.IsZero() || now == leader.ID() {
			t.Errorf("node %s leads; want a healthy one instead of node %s", now, leader.ID())
		}
	})
}

// beginStop announces a node's stop, and lets it drain. It keeps its vote until the returned function ends the attempt.
func (r *running) beginStop(t *testing.T) (abandon func()) {
	t.Helper()

	ctx, cancel := context.WithCancel(t.Context())

	var leaving sync.WaitGroup

	leaving.Go(func() { _ = r.LeaveAfter(ctx, func() { <-ctx.Done() }) }) // it is canceled before it asks to leave

	return func() {
		cancel()
		leaving.Wait()
	}
}

// A drained node would return the leadership at once, and no leader would last long enough to replace it.
func TestSickLeaderTransfersToNoDrainedNode(t *testing.T) {
	t.Parallel()

	for range 8 { // the order of the voters depends on their random IDs
		synctest.Test(t, func(t *testing.T) {
			var sick atomic.Bool

			healthy := cluster.Config{Keys: keys(t), Voters: 3, Profile: func() (p ownership.Profile) { return p }}
			nodes := simulated(t).voters(t, sickWhile(healthy, &sick, "its store fails"), healthy, healthy)
			leader := nodes[0]
			stopping, staying := nodes[1], nodes[2]

			abandon := stopping.beginStop(t)
			defer abandon()

			time.Sleep(time.Second) // gossip tells the leader of the stop before it falls sick
			sick.Store(true)

			poll(t, "another node leads", func() bool { return leader.Status().Leader != leader.ID() && !leader.Status().Leader.IsZero() })

			if leader.Status().Leader != staying.ID() {
				t.Error("the stopping node leads")
			}
		})
	}
}

func TestSickLeaderTransfersToItsDrainingMirrorIfNoOtherVoterRuns(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var sick atomic.Bool

		healthy := cluster.Config{Keys: keys(t), Voters: 3, Shards: 1, FenceAfter: 30 * lease}
		healthy.Mirrored = func() []segue.ShardID { return []segue.ShardID{0} }
		healthy.Profile = func() (p ownership.Profile) { return p }
		nodes := simulated(t).voters(t, sickWhile(healthy, &sick, "its store fails"), healthy, healthy)
		leader, mirror := nodes[0], nodes[1]

		poll(t, "the shard has an owner", func() bool { return leader.shards()[0].Owner == leader.ID() })
		leader.propose(t, ownership.SetLevel{Level: ownership.LevelSuspend})
		leader.propose(t, ownership.AssignMirror{Moves: []ownership.Move{{To: mirror.ID()}}})
		leader.commitSession(t, 1, leader, mirror, true)
		time.Sleep(3 * time.Second) // simulated time, in which both followers renew their leases and report their profiles

		abandon := mirror.beginStop(t)
		defer abandon()

		nodes[2].crash(t)
		time.Sleep(time.Second) // gossip tells the leader of the stop before it falls sick
		sick.Store(true)

		poll(t, "the mirror leads", func() bool { return mirror.Status().Leader == mirror.ID() })
	})
}

// After a failed drain, a node resigns while it still owns shards. If the sick node returned the leadership to it, no leader would
// last long enough to remove its vote, and its exit would end the quorum.
func TestSickLeaderTransfersToNoResigningNode(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var sick atomic.Bool

		healthy := cluster.Config{Keys: keys(t), Voters: 3, Shards: 1, FenceAfter: 10 * time.Second}
		healthy.Profile = func() (p ownership.Profile) { return p }
		nodes := simulated(t).voters(t, sickWhile(healthy, &sick, "its store fails"), healthy, healthy)
		survivor, stopping := nodes[0], nodes[1]

		poll(t, "the shard has an owner", func() bool { return survivor.shards()[0].Owner == survivor.ID() })
		survivor.commitSession(t, 1, survivor, stopping, false)
		time.Sleep(3 * time.Second) // simulated time, in which both followers renew their leases and report their profiles

		abandon := stopping.beginStop(t)

		nodes[2].crash(t)
		time.Sleep(time.Second) // gossip tells the leader of the stop before it falls sick
		sick.Store(true)
		time.Sleep(2 * healthy.FenceAfter) // the draining node takes the leadership, and fences the dead one
		abandon()
		stopping.Withdraw(t.Context())

		if err := stopping.Resign(t.Context()); err != nil {
			t.Errorf("the stopping node failed to resign: %v", err)
		}

		stopping.crash(t)
		sick.Store(false)
		time.Sleep(healthy.FenceAfter) // a leader without a quorum steps down meanwhile

		if survivor.Status().Leader != survivor.ID() {
			t.Error("the survivor does not lead")
		}
	})
}
