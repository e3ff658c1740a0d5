package cluster_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	soon  = 2 * time.Minute // bounds every wait; it is reached only when a test fails
	lease = time.Second

	latency      = 200 * time.Microsecond // between simulated machines
	gossipLinger = time.Minute            // memberlist's goroutines outlive their node
)

func keysOf(secret string) (*identity.Keys, error) {
	c, err := identity.ParseCookie(secret, identity.RequireStrong)
	if err != nil {
		return nil, err
	}

	return identity.Derive(c, "test")
}

// keys are those of a new cookie.
func keys(t *testing.T) *identity.Keys {
	t.Helper()

	k, err := keysOf(identity.GenerateCookie())
	if err != nil {
		t.Fatal(err)
	}

	return k
}

// running is a node under test.
type running struct {
	*cluster.Cluster

	name         segue.NodeName
	host         *memnet.Host // nil on loopback
	unresponsive atomic.Bool  // the node ignores requests from peers
	leased       atomic.Int64 // how often Leased was called
	witnessDelay atomic.Int64 // of each confirmation that a silent member is at fault
	fatal        chan error
	stop         context.CancelFunc
	done         chan error
}

// A testbed starts nodes, each on a machine of its own in a simulated network, or on loopback.
type testbed struct {
	network *memnet.Network // nil on loopback
	count   int             // number of machines

	locks map[string]*memnet.Locks // by machine; nil if restarts leave no proof of death

	wrap func(*memnet.Host) gossip.Network // if set, it replaces each node's view of the network
}

// simulated returns a testbed for a test that runs in [testing/synctest.Test].
func simulated(t *testing.T) *testbed {
	t.Helper()
	t.Cleanup(func() { <-time.After(gossipLinger) })

	bed := &testbed{network: memnet.New()}
	bed.network.Delay(func(_, _ netip.Addr) time.Duration { return latency })

	return bed
}

// loopback returns a testbed with real sockets and real time, which proof of death requires.
func loopback() *testbed { return &testbed{} }

// unusedAddr returns the gossip address of a new simulated machine, which refuses connections.
func (b *testbed) unusedAddr() string {
	b.count++

	return b.network.Host(fmt.Sprintf("10.0.0.%d", b.count)).IP() + ":7946"
}

// place sets the addresses of a node. A node with a Bind address returns to that machine.
func (b *testbed) place(cfg *cluster.Config) error {
	if b.network == nil {
		addrs, err := ports.Free(2)
		if err != nil {
			return err
		}

		cfg.Bind, cfg.Data = addrs[0], addrs[1]

		return nil
	}

	if cfg.Bind == "" {
		cfg.Bind = b.unusedAddr()
	}

	ip, _, err := net.SplitHostPort(cfg.Bind)
	if err != nil {
		return err
	}

	cfg.Data = ip + ":7947"
	cfg.Network = b.network.Host(ip)
	cfg.Clock = func() int64 { return time.Now().UnixNano() }

	return nil
}

// names numbers the nodes.
var names atomic.Int64

// newNode creates a node whose lease is short by default.
func (b *testbed) newNode(cfg cluster.Config, log io.Writer) (*running, error) {
	if cfg.Name == (segue.NodeName{}) {
		cfg.Name = segue.NodeName{App: "test", Release: "1.0.0", Host: fmt.Sprintf("n%d-%d", os.Getpid(), names.Add(1))}
	}

	err := b.place(&cfg)
	if err != nil {
		return nil, err
	}

	r := &running{name: cfg.Name, fatal: make(chan error, 10), done: make(chan error, 1)}
	r.host, _ = cfg.Network.(*memnet.Host)

	if b.wrap != nil {
		cfg.Network = b.wrap(r.host)
	}

	if b.locks != nil {
		b.locks[cfg.Bind] = cmp.Or(b.locks[cfg.Bind], &memnet.Locks{})
		cfg.Network = struct {
			*memnet.Host
			*memnet.Locks
		}{r.host, b.locks[cfg.Bind]}
	}

	cfg.Lease = cmp.Or(cfg.Lease, lease)
	cfg.Applied = func(cluster.Update) {}
	cfg.Leased = func() { r.leased.Add(1) }
	cfg.Counts = func() map[segue.ShardID]uint64 { return nil }
	cfg.OnFatal = func(err error) { r.fatal <- err }
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil)).With("n", cfg.Name.Host)

	r.Cluster, err = cluster.New(cfg)
	if err != nil {
		return nil, err
	}

	err = r.Handle(transport.RPC, r.serve)
	if err == nil {
		err = r.Handle(transport.Handoff, func(context.Context, net.Conn, segue.NodeID) {})
	}

	return r, err
}

// serve answers the requests of one peer, as package node does.
func (r *running) serve(ctx context.Context, conn net.Conn, peer segue.NodeID) {
	c, err := rpc.NewConn(conn, rpc.Config{Handler: func(
		ctx context.Context, _ wire.FrameType, body []byte, reply func(wire.FrameType, []byte),
	) {
		request := append([]byte(nil), body...)

		go func() {
			if r.unresponsive.Load() {
				<-ctx.Done() // as if it had not arrived

				return
			}

			reply(wire.Answer, r.Control(ctx, peer, request))
		}()
	}})
	if err == nil {
		_ = c.Run(ctx)
	}
}

// start runs a node until the end of the test.
func (b *testbed) start(t *testing.T, cfg cluster.Config) *running {
	t.Helper()

	r, err := b.newNode(cfg, t.Output())
	if err != nil {
		t.Fatal(err)
	}

	r.run(t)

	return r
}

// run runs a node that newNode has created, until the end of the test.
func (r *running) run(t *testing.T) {
	t.Helper()

	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel

	go func() { r.done <- r.Run(ctx) }()
	go r.testify(ctx)

	t.Cleanup(func() { r.crash(t) })
}

// testify stands in for the sampler of package node, with a witness that confirms the fault of every suspect.
func (r *running) testify(ctx context.Context) {
	for {
		select {
		case m := <-r.Suspects():
			time.AfterFunc(time.Duration(r.witnessDelay.Load()), func() {
				r.Judge(func(j *fitness.Judge, t *ownership.Table) {
					_ = j.Heard(t, m.Node, m.Inc, []fitness.Hearing{{Testimony: &fitness.Testimony{}}})
				})
			})
		case <-ctx.Done():
			return
		}
	}
}

// crash stops a node without leaving, and waits for it to exit.
func (r *running) crash(t *testing.T) {
	t.Helper()
	r.stop()

	select {
	case err := <-r.done:
		r.done <- err

		if err != nil {
			t.Errorf("Run of %s = %v", r.ID(), err)
		}
	case <-time.After(soon):
		t.Errorf("Run of %s does not end", r.ID())
	}
}

// ending waits for the error with which a node ends.
func ending(t *testing.T, errs <-chan error) error {
	t.Helper()

	select {
	case err := <-errs:
		return err
	case <-time.After(soon):
		t.Fatalf("the node has not ended within %v", soon)

		return nil
	}
}

// poll waits until ok is true.
func poll(t *testing.T, what string, ok func() bool) {
	t.Helper()

	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	for deadline := time.Now().Add(soon); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", soon, what)
		}
	}
}

// says waits until a node tells why it is not a member.
func (r *running) says(t *testing.T, words string) {
	t.Helper()

	poll(t, r.ID().String()+" says "+words, func() bool {
		why := r.Waiting()

		return why != nil && strings.Contains(why.Error(), words)
	})
}

// found starts a cluster of one node and waits until it may serve.
func (b *testbed) found(t *testing.T, cfg cluster.Config) *running {
	t.Helper()

	cfg.Expect = 1
	r := b.start(t, cfg)
	poll(t, "the founder has a lease", r.Leased)

	return r
}

// pair starts a node that leads and one that follows it.
func (b *testbed) pair(t *testing.T, cfg cluster.Config) (leader, follower *running) {
	t.Helper()

	cfg.Keys = keys(t)
	leader = b.found(t, cfg)
	cfg.Join = []string{leader.GossipAddr()}
	follower = b.start(t, cfg)
	poll(t, "the follower has a lease", follower.Leased)

	return leader, follower
}

// member returns what the table of a node says of another one.
func (r *running) member(id segue.NodeID) (m ownership.Member, ok bool) {
	r.Table(func(t *ownership.Table) { m, ok = t.Members[id] })

	return m, ok
}

// voters starts a cluster in which every node votes and has a lease. The first node leads.
func (b *testbed) voters(t *testing.T, configs ...cluster.Config) []*running {
	t.Helper()

	nodes := []*running{b.found(t, configs[0])}

	for _, cfg := range configs[1:] {
		cfg.Join, cfg.Voters = []string{nodes[0].GossipAddr()}, len(configs)
		nodes = append(nodes, b.start(t, cfg))
	}

	for _, n := range nodes[1:] {
		poll(t, "the node votes", func() bool { return n.Leased() && at(nodes[0], n.ID()).Raft == membership.RoleVoter })
	}

	return nodes
}
