//go:build simulation

package sim_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/voters"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

var (
	nodes  = flag.Int("nodes", 24, "how many nodes the large cluster has")
	shards = flag.Uint("shards", 256, "how many shards it has")
)

// A large cluster forms, loses a node, and completes a rollout. The test prints its idle cost; see
// docs/internals/scaling.md.
func TestScale(t *testing.T) {
	p := draw(1, 0)
	p.old = *nodes - *nodes/2
	p.new = *nodes / 2
	p.voters = 5
	p.shards = uint32(*shards)
	p.durable = false
	p.gentle = false
	p.fence = 10 * time.Second
	p.processes = 64
	p.clients = 4
	p.formation = 5 * time.Minute

	var formation sync.Map // *atomic.Int64 by sender

	p.idle = func(ctx context.Context, w *world) error { return w.idle(ctx, t, &formation) }
	p.rounds = []round{
		{faults: []fault{{kind: killed, a: p.old - 1, last: 15 * time.Second}}},
		{script: func(ctx context.Context, w *world) error { return w.rollAll(ctx, t) }},
	}

	simulateWith(t, p, func(w *world, ctx context.Context) {
		w.net.Tap(func(x memnet.Way, n int) {
			if useOf(x) != "" {
				v, _ := formation.LoadOrStore(x.From, &atomic.Int64{})
				v.(*atomic.Int64).Add(int64(n))
			}
		})
		w.play(ctx)
	}).check(t)
}

// rollAll moves all state to the new release.
func (w *world) rollAll(ctx context.Context, t *testing.T) error {
	t.Helper()

	_, checked, took, err := w.rollOver(ctx)
	if err == nil && checked > 50*time.Millisecond { // simulated: a few round trips, whatever the number of nodes
		return fmt.Errorf("the preflight check of all nodes took %v", checked)
	}

	t.Logf("the rollout was checked in %v, and all %d shards moved in %v", checked, w.plan.shards, took)

	return err
}

// traffic counts the data that one node sends for one purpose.
type traffic struct{ messages, bytes atomic.Int64 }

// idle measures the cost of an idle cluster.
func (w *world) idle(ctx context.Context, t *testing.T, formation *sync.Map) error {
	t.Helper()

	const last = 10 * time.Second

	status, err := w.servers[0].current().Admin().Status(ctx)
	if err != nil {
		return err
	}

	var (
		leader netip.Addr
		sent   sync.Map // *traffic by use
	)

	for _, s := range w.servers {
		if s.current().Name().String() == status.Leader {
			leader = netip.MustParseAddr(s.host.IP())
		}
	}

	if v, ok := formation.Load(leader); ok {
		t.Logf("the leader sent %d bytes to form the cluster", v.(*atomic.Int64).Load())
	}

	log, err := w.rest(ctx)
	if err != nil {
		return err
	}

	runtime.GC()

	var memory runtime.MemStats

	runtime.ReadMemStats(&memory)

	before := processorTime()

	w.net.Tap(func(x memnet.Way, n int) {
		use := useOf(x)
		if use == "" {
			return
		}

		if x.From == leader {
			use += ", leader"
		}

		v, _ := sent.LoadOrStore(use, &traffic{})
		v.(*traffic).messages.Add(1)
		v.(*traffic).bytes.Add(int64(n))
	})
	time.Sleep(last)
	w.net.Tap(nil)

	spent := processorTime() - before

	now, err := w.servers[0].current().Admin().Raft(ctx)
	if err != nil {
		return err
	}

	if now.Applied != log {
		return fmt.Errorf("the idle cluster wrote %d log entries", now.Applied-log)
	}

	if want := w.plan.voters + voters.Standbys; len(now.Servers) != min(want, len(w.servers)) {
		return fmt.Errorf("%d nodes are in the Raft configuration, want %d", len(now.Servers), want)
	}

	count := len(w.servers)
	t.Logf("%d nodes, %d shards: formed after %v; %.2f ms of a processor per node and second, %d KiB of memory and %d goroutines per node",
		count, w.plan.shards, w.formedAfter.Round(time.Millisecond), spent.Seconds()*1000/last.Seconds()/float64(count),
		(memory.HeapInuse+memory.StackInuse)>>10/uint64(count), runtime.NumGoroutine()/count)

	t.Logf("the table has %d KiB", tableSize(w.plan)>>10)

	for _, use := range []string{"gossip", "raft", "calls", "handoffs"} {
		for i, suffix := range []string{"", ", leader"} {
			v, _ := sent.LoadOrStore(use+suffix, &traffic{})
			x, each := v.(*traffic), last.Seconds()*float64([]int{count - 1, 1}[i])
			t.Logf("%-16s %8.1f messages/s %10.0f bytes/s per node", use+suffix, float64(x.messages.Load())/each, float64(x.bytes.Load())/each)
		}
	}

	return nil
}

// rest waits until a new cluster has its voters and its log stops growing, and returns the last index.
func (w *world) rest(ctx context.Context) (end uint64, err error) {
	_, err = w.within(ctx, time.Minute, func(ctx context.Context) error {
		before := end

		r, err := w.servers[0].current().Admin().Raft(ctx)
		if err != nil {
			return err
		}

		end = r.Applied
		if end != before {
			// This wait is in simulated time. The leader searches all nodes for voters at most every 6.4 s, and assigns shards to late
			// joiners.
			time.Sleep(balanceAfter + 2*time.Second)

			return fmt.Errorf("the log grew from %d to %d entries", before, end)
		}

		return nil
	})

	return end, err
}

// tableSize returns the size of the cluster's table in a snapshot, in bytes.
func tableSize(p *plan) int64 {
	t, hosts := ownership.New(), []segue.NodeID{}
	t.Apply(1, ownership.Genesis{Cluster: "sim", ID: ownership.ClusterID{1}, Generation: 1, Shards: p.shards, Hash: ownership.ShardHash, Expect: 3})

	for i := range p.old + p.new {
		hosts = append(hosts, segue.NewNodeID())
		t.Apply(t.Index+1, ownership.Join{
			Node: hosts[i], Start: 1, Name: fmt.Sprintf("sim_%s@n%d", oldRelease, i), Release: oldRelease, Hosting: true,
			MaxLevel: ownership.MaxLevel, Addrs: ownership.Addrs{Gossip: "10.0.0.1:7946", Data: "10.0.0.1:7947", Admin: "10.0.0.1:7950"},
		})
	}

	for _, cmd := range placement.Place(t, hosts) {
		t.Apply(t.Index+1, cmd)
	}

	n, err := t.WriteTo(io.Discard)
	if err != nil {
		return 0
	}

	return n
}

// useOf classifies traffic between nodes by its purpose. It returns "" for an operator's traffic.
func useOf(x memnet.Way) string {
	switch {
	case fmt.Sprint(x.Port) == adminPort:
		return ""
	case x.Port != dataPort:
		return "gossip"
	case bytes.Contains(x.First, []byte(transport.Raft)):
		return "raft"
	case bytes.Contains(x.First, []byte(transport.Handoff)):
		return "handoffs"
	}

	return "calls"
}

// processorTime returns the CPU time that this process has used.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}

	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
