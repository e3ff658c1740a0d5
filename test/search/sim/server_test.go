//go:build scenarios || simulation

package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	gossipPort = "7946"
	dataPort   = 7947
	adminPort  = "7950"
	opsPort    = "7951"
)

// A server is a machine with an address, on which a node runs most of the time.
type server struct {
	w       *world
	name    string
	host    *memnet.Host
	store   *memstore.Disk // nil without durability
	release string
	voter   bool // the server takes part in forming the cluster

	configure func(cfg *node.Config) // overrides settings at each start; optional

	offset, drift int64        // clock offset, and drift in parts per million
	lag           atomic.Int64 // added to the network's latency

	mu     sync.Mutex // guards the fields below
	now    *run       // nil while it is down
	dir    string     // the disk, "" without one
	frozen int64      // the clock's reading while the machine is paused, else 0
	awake  chan struct{}
}

// A run is one incarnation of a node.
type run struct {
	*testcluster.Node

	store *memstore.Store
}

// clock reads the machine's clock, which has its own offset and drift.
func (s *server) clock() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.clockLocked()
}

func (s *server) clockLocked() int64 {
	if s.frozen != 0 {
		return s.frozen
	}

	passed := int64(time.Since(s.w.began))

	return s.offset + passed + passed/1_000_000*s.drift
}

// start starts a node unless one is running. If the disk is failing, the node starts once it recovers.
func (s *server) start() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, worn := s.w.worn.Load(s.dir); worn || s.now != nil {
		return
	}

	r := &run{}
	cfg := node.Config{
		App: "sim", Release: s.release, Name: s.name, CookieFile: s.w.cookie, Shards: s.w.plan.shards,
		Bind: s.host.IP() + ":" + gossipPort, Admin: s.host.IP() + ":" + adminPort, AdminToken: "sim",
		Ops: s.host.IP() + ":" + opsPort, FenceAfter: s.w.plan.fence, BalanceAfter: balanceAfter,
		HandoffTimeout: 20 * time.Second, DrainTimeout: time.Minute, FailoverAfter: s.w.plan.failoverOf(s.name),
		Volatile: true, DataDir: s.dir, Clock: s.clock, Kinds: []node.Kind{kindOf(s.release, s.w.plan.mirrors), copyKind(s.w.plan.mirrors)},
		Logger: slog.New(&journal{w: s.w, node: s.name}), CallTimeout: s.w.plan.timeout,
	}

	if s.w.plan.more != nil {
		cfg.Kinds = append(cfg.Kinds, s.w.plan.more(s))
	}

	for _, other := range s.w.servers {
		if other != s && other.voter {
			cfg.Join = append(cfg.Join, other.host.IP()+":"+gossipPort)
		}
	}

	if s.voter && !s.w.formed {
		cfg.Expect = s.w.plan.voters
	}

	s.openStore(r, &cfg)

	if s.configure != nil {
		s.configure(&cfg)
	}

	n, err := testcluster.StartNode(context.Background(), cfg, testcluster.NodeOptions{Host: s.host, Operator: s.w.operator})
	if err != nil {
		s.w.violate("%s does not start: %v", s.name, err)

		return
	}

	r.Node, s.now = n, r

	s.w.running.Go(func() {
		s.w.note(s.name, "the node has ended", "err", r.Wait())

		s.mu.Lock()
		defer s.mu.Unlock()

		if s.now == r {
			s.now = nil
		}
	})
}

// current returns the running node, or nil.
func (s *server) current() *run {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.now
}

// kill simulates kill -9: the node has no further external effect, and its goroutines exit in the background.
func (s *server) kill() {
	s.mu.Lock()
	r := s.now
	s.now = nil
	s.mu.Unlock()

	if r == nil {
		return
	}

	r.Crash()
	s.cutStore(r)

	if s.dir != "" {
		dir := s.w.image(s.dir)
		s.mu.Lock()
		s.dir = dir
		s.mu.Unlock()
	}

	r.Terminate()
}

func (s *server) durable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.dir != ""
}

// leave stops the node as SIGTERM does and waits for its exit. The next start has an empty disk, because the cluster
// forgets nodes that have left. A node that failed to leave keeps its disk if it has checkpointed its shards there.
func (s *server) leave() {
	if r := s.current(); r != nil {
		r.Terminate()
		checkpointed := strings.Contains(fmt.Sprint(r.Wait()), "shards are checkpointed")

		if s.w.plan.durable && s.store == nil && !checkpointed {
			dir := s.w.disk()
			s.mu.Lock()
			s.dir = dir
			s.mu.Unlock()
		}
	}
}

// pause simulates SIGSTOP by blocking the machine's traffic and freezing its clock. The node's goroutines keep running,
// but appear to do so at the instant before the pause.
func (s *server) pause() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.frozen == 0 {
		s.frozen = max(s.clockLocked(), 1)
		s.awake = make(chan struct{})
		s.host.Freeze()
	}
}

// resume ends a pause.
func (s *server) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.frozen != 0 {
		s.frozen = 0
		close(s.awake)
		s.host.Thaw()
	}
}

// sleep suspends the machine for d. Only the lease clock advances.
func (s *server) sleep(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.offset += int64(d)
}

// wear fails every disk operation for d, and then restarts the machine from that disk.
func (s *server) wear(d time.Duration) {
	s.mu.Lock()
	dir := s.dir
	s.mu.Unlock()

	s.w.worn.Store(dir, true)
	time.Sleep(d)
	s.kill()
	s.w.worn.Delete(dir)
	s.start()
}

// wakes blocks while the machine is paused, as a client on that machine would.
func (s *server) wakes() {
	s.mu.Lock()
	awake := s.awake
	frozen := s.frozen != 0
	s.mu.Unlock()

	if frozen {
		<-awake
	}
}
