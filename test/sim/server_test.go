package sim_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/memnet"
	"github.com/segue-cluster/segue/internal/testcluster"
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
	voter   bool // one of those that form the cluster

	configure func(cfg *node.Config) // overrides settings at each start; optional

	offset, drift int64        // of its clock; drift in millionths
	lag           atomic.Int64 // beside the latency of the network

	mu     sync.Mutex // guards the fields below
	now    *run       // nil while it is down
	dir    string     // the disk, "" without one
	frozen int64      // what the clock shows while the machine stands still, else 0
	awake  chan struct{}
}

// A run is one start of a node.
type run struct {
	*testcluster.Node

	store *memstore.Store
}

// clock is that of the machine: it has another origin than others, and goes a
// little faster or slower.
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

// start starts a node, unless one runs or its disk fails: it starts when that is well
// again.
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
		HandoffTimeout: 20 * time.Second, DrainTimeout: time.Minute,
		DataDir: s.dir, Clock: s.clock, Kinds: []node.Kind{kindOf(s.release, s.w.plan.mirrors), copyKind(s.w.plan.mirrors)},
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

// current returns the node that runs, nil if there is none.
func (s *server) current() *run {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.now
}

// kill ends the node as kill -9 does: from here on nothing of it reaches anybody.
// What is left of it in this process ends by itself.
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

// leave stops the node as SIGTERM does and waits until it has ended. The next start
// has an empty disk: the cluster forgets who left.
func (s *server) leave() {
	if r := s.current(); r != nil {
		r.Terminate()
		r.Wait()

		if s.w.plan.durable && s.store == nil {
			dir := s.w.disk()
			s.mu.Lock()
			s.dir = dir
			s.mu.Unlock()
		}
	}
}

// pause stops the machine, as SIGSTOP does: nothing gets in or out, and no time
// passes for it. What goes on in this process is what the node had begun just
// before, however long it takes: it sees the time of before.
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

// sleep lets the machine sleep for d. Time stands still for everything but the
// clock of the leases.
func (s *server) sleep(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.offset += int64(d)
}

// wear lets every operation on the disk fail for d. Then the machine starts anew,
// with what is on the disk.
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

// wakes waits for the end of a pause: who runs on the machine sees nothing before.
func (s *server) wakes() {
	s.mu.Lock()
	awake := s.awake
	frozen := s.frozen != 0
	s.mu.Unlock()

	if frozen {
		<-awake
	}
}
