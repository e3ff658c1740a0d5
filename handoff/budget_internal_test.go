package handoff

import (
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestStreamBudget(t *testing.T) {
	mib := func(n int) *Frame { return &Frame{Kind: FrameResult, Record: Sealed{Bytes: make([]byte, n<<20)}} }
	s := newStream(nil, farEnd{})

	for range 4 {
		if s.full() {
			t.Fatal("the stream is full too early")
		}

		s.send(mib(8))
	}

	if !s.full() {
		t.Error("the stream is not full with 32 MiB")
	}

	var drained []bool

	for range 4 {
		_, list, d, err := s.take(nil)
		if len(list) != 1 || err != nil {
			t.Errorf("take = %d frames, %v, want one of 8 MiB", len(list), err)
		}

		drained = append(drained, d)
	}

	if drained[0] || drained[1] || !drained[2] || drained[3] {
		t.Errorf("drained = %v, want one call, when the queue is less than half full", drained)
	}

	s.send(mib(65))
	if s.cause() != nil {
		t.Errorf("a stream with one large record in its queue: %v, want no error", s.cause())
	}

	for range 8 {
		s.send(&Frame{Kind: FrameResult, Reply: Reply{Body: Body{Bytes: make([]byte, 8<<20)}}})
	}

	if err := s.cause(); !errors.Is(err, errFull) {
		t.Errorf("a stream with 64 MiB in its queue: %v, want %v", err, errFull)
	}

	if s.queue != nil {
		t.Error("a failed stream keeps its queue")
	}
}

// slow is a connection that is read slowly.
type slow struct{ net.Conn }

func (s *slow) Read(b []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)

	return s.Conn.Read(b)
}

// The session survives results that are produced faster than the link carries them.
func TestSlowLinkHoldsTheTargetBack(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		b := c.nodes[nodeB]
		b.weight = 1 << 20
		c.mute = ownership.TypeCommit
		c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn { return &slow{conn} }

		shard := segue.ShardID(3)
		procs := slices.DeleteFunc(addresses(200), func(a segue.Address) bool { return segue.ShardOf(a, testShards) != shard })
		all := newClient(c, 200)
		c.populate(all, procs)
		c.propose(ownership.Assign{Moves: []ownership.Move{{Shard: shard, To: nodeID(nodeB)}}})
		c.await("everything runs at the target", time.Minute, func() bool { return inMode(c, nodeB, Exec) == len(procs) })

		clients := []*client{all}

		var load sync.WaitGroup

		for i := range 110 {
			k := newClient(c, byte(i+1))
			clients = append(clients, k)

			load.Go(func() {
				if err := k.write(procs[i%len(procs)], time.Minute); err != nil {
					t.Error(err)
				}
			})
		}

		load.Wait()

		c.mu.Lock()
		c.mute = 0
		c.mu.Unlock()

		c.await("the shard moves", time.Minute, func() bool { return c.owned(nodeB) == 1 })

		if len(c.reasons) > 0 {
			t.Errorf("aborted: %q", c.reasons)
		}

		c.verify(clients, procs)
	})
}
