package handoff

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// frayed is a connection that breaks after a number of bytes, counted in both directions, regardless of frame
// boundaries.
type frayed struct {
	net.Conn

	mu   sync.Mutex
	left int // negative for a connection that never breaks
}

// take returns how many of n bytes may pass.
func (f *frayed) take(n int) int {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.left >= 0 {
		n = min(n, f.left)
		f.left -= n
	}

	return n
}

func (f *frayed) Write(b []byte) (int, error) {
	n := f.take(len(b))
	if m, err := f.Conn.Write(b[:n]); err != nil {
		return m, err
	}

	if n < len(b) {
		f.Close()

		return n, errCut
	}

	return n, nil
}

func (f *frayed) Read(b []byte) (int, error) {
	n, err := f.Conn.Read(b)
	if m := f.take(n); m < n {
		f.Close()

		return m, errCut
	}

	return n, err
}

// fraying repeatedly breaks the connections of a source. A session's first connection breaks only after the handshake,
// before which there is nothing to resume.
type fraying struct {
	mu     sync.Mutex
	r      *rand.Rand
	most   int // bytes until a connection breaks
	broken int
}

func (f *fraying) wrap(conn net.Conn) net.Conn { return &greeted{Conn: conn, f: f} }

// greeted detects whether a connection opens or resumes a session, and schedules its break.
type greeted struct {
	net.Conn

	f     *fraying
	hello bool
}

func (g *greeted) fray() {
	g.f.mu.Lock()
	defer g.f.mu.Unlock()

	g.f.broken++
	g.Conn = &frayed{Conn: g.Conn, left: g.f.r.IntN(g.f.most)}
}

func (g *greeted) Write(b []byte) (int, error) {
	if _, fraying := g.Conn.(*frayed); !fraying && !g.hello {
		g.hello = wire.FrameType(b[3]) == wire.Hello
		if !g.hello {
			g.fray()
		}
	}

	return g.Conn.Write(b)
}

func (g *greeted) Read(b []byte) (int, error) {
	n, err := g.Conn.Read(b)
	if g.hello && err == nil { // WELCOME, which arrives before the writer starts
		g.hello = false
		g.fray()
	}

	return n, err
}

// docs/internals/failures.md: a session resumes wherever and however often its stream breaks.
func TestStreamIsResumedAtEveryByte(t *testing.T) {
	broken := 0

	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t, inMemory(), nil)
			f := &fraying{r: rand.New(rand.NewPCG(seed, 0)), most: 2000} // less than one batch
			c.nodes[nodeA].wrap = f.wrap

			procs := addresses(40)
			k := newClient(c, 1)
			c.populate(k, procs)

			stop := c.load(procs)
			c.assign(nodeB)
			c.await("all shards move", time.Minute, func() bool { return c.owned(nodeB) == testShards })
			c.verify(append(stop(), k), procs)

			if len(c.reasons) > 0 {
				t.Errorf("seed %d: aborts: %q", seed, c.reasons)
			}

			broken += f.broken
		})
	}

	if broken < 30 {
		t.Errorf("only %d connections broke", broken)
	}
}

// Streams also resume during a bake: the mirrors remain, and a rollback transfers no state.
func TestBakeGoesOnOverBrokenStreams(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		f := &fraying{r: rand.New(rand.NewPCG(1, 0)), most: 20000}

		for _, n := range c.nodes {
			n.wrap = f.wrap
		}

		procs := addresses(40)
		k := newClient(c, 1)
		c.populate(k, procs)

		stop := c.load(procs)
		c.baked()
		time.Sleep(time.Second)

		if n := c.synced(nodeB); n != testShards {
			t.Errorf("%d shards have a mirror, want %d", n, testShards)
		}

		clear(c.tallies)
		c.assign(nodeA)
		c.await("all shards are back", 20*time.Second, func() bool { return c.owned(nodeA) == testShards })
		c.verify(append(stop(), k), procs)

		for shard, tally := range c.tallies {
			if tally.Bytes != 0 {
				t.Errorf("the rollback transferred %d bytes of shard %d, want 0", tally.Bytes, shard)
			}
		}

		if len(c.reasons) > 0 || f.broken < 20 {
			t.Errorf("%d connections broke; aborts: %q", f.broken, c.reasons)
		}
	})
}

// docs/reference/limits.md: the wait for a peer ends as soon as it is clear that the peer cannot reconnect.
func TestStreamIsNotResumed(t *testing.T) {
	for name, tt := range map[string]struct {
		after func(c *testCluster) // runs after the break
		most  time.Duration        // time limit for the Abort
	}{
		"the target is dead": {func(c *testCluster) { c.nodes[nodeB].kill() }, 20 * time.Millisecond},
		"nothing gets through": {func(c *testCluster) {
			c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn { return &silent{Conn: conn} }
		}, 220 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, nil, func(c *testCluster) {
				var first net.Conn

				c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn {
					first = conn

					return conn
				}

				k := newClient(c, 1)
				c.populate(k, addresses(20))
				c.nodes[nodeB].stall = make(chan struct{})
				c.assign(nodeB)
				c.await("flips begin", 5*time.Second, func() bool { return inMode(c, nodeA, protocol.Delegated) > 0 })
				tt.after(c)
				first.Close()

				if took := c.took(time.Minute); took > tt.most {
					t.Errorf("aborted after %s, want at most %s", took, tt.most)
				}
			})
		})
	}
}

// An abort would end the mirror, so a move to it outlasts connections that break in the greeting, or that carry nothing.
func TestMoveToTheMirrorOutlastsBrokenConnections(t *testing.T) {
	for name, tt := range map[string]struct {
		broken int32 // the number of connections
		wrap   func(net.Conn) net.Conn
	}{
		"HELLO is cut":              {3, func(conn net.Conn) net.Conn { return &frayed{Conn: conn, left: 10} }},
		"WELCOME is cut":            {3, func(conn net.Conn) net.Conn { return &deaf{conn} }},
		"connections carry nothing": {3 * maxEmptyConns, func(conn net.Conn) net.Conn { return &oneFrame{Conn: conn} }},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, blameless, func(c *testCluster) {
				procs := addresses(20)
				k := newClient(c, 1)
				c.populate(k, procs)
				c.baked()

				var dials atomic.Int32

				c.nodes[nodeB].wrap = func(conn net.Conn) net.Conn {
					if dials.Add(1) > tt.broken {
						return conn
					}

					return tt.wrap(conn)
				}

				c.assign(nodeA)
				c.await("all shards are back", 20*time.Second, func() bool { return c.owned(nodeA) == testShards })
				c.verify([]*client{k}, procs)

				if len(c.reasons) > 0 || dials.Load() <= tt.broken {
					t.Errorf("%d dials; aborts: %q", dials.Load(), c.reasons)
				}
			})
		})
	}
}

func TestConnectionsThatCarryNothingEndAMirrorAtLast(t *testing.T) {
	in(t, blameless, func(c *testCluster) {
		var first atomic.Pointer[net.Conn]

		c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn {
			if first.CompareAndSwap(nil, &conn) {
				return conn
			}

			return &oneFrame{Conn: conn}
		}

		c.populate(newClient(c, 1), addresses(20))
		c.baked()
		(*first.Load()).Close()
		time.Sleep(maxPatience - time.Second)

		if n := c.synced(nodeB); n != testShards {
			t.Errorf("%d shards have a mirror, want %d", n, testShards)
		}

		c.await("the mirrors end", maxPatience/2, func() bool { return c.synced(nodeB) == 0 })
	})
}

// Only the source can reconnect. If it gave up on a target that then commits, the new owner would wait for it as for a late mirror.
func TestSourceReconnectsToATargetThatCommitsBeforeTheAbort(t *testing.T) {
	var broken atomic.Bool

	in(t, func(x int, cfg *Config) {
		cfg.Blame = func(context.Context, Peer) error {
			if x == nodeA && broken.Load() {
				return errCut
			}

			return nil
		}
	}, func(c *testCluster) {
		c.bake, c.mute = true, ownership.TypeCommit
		source := c.nodes[nodeA]

		var first atomic.Pointer[net.Conn]

		source.wrap = func(conn net.Conn) net.Conn {
			first.CompareAndSwap(nil, &conn)

			if broken.Load() {
				return &frayed{Conn: conn}
			}

			return conn
		}

		procs := addresses(20)
		k := newClient(c, 1)
		c.populate(k, procs)
		c.assign(nodeB)
		time.Sleep(time.Second) // simulated: the processes arrive, and the commit stays undecided

		c.look(func(*ownership.Table) { source.cut, c.mute = true, 0 })
		broken.Store(true)
		(*first.Load()).Close()

		answered := make(chan bool, 1)

		go func() { // the source forwards this into the broken stream
			r := Request{Client: ClientID{ClientLane, 2}, N: 1, Base: 1, Body: Body{Bytes: make([]byte, 8)}}
			_, ok := source.ask(segue.Address{Kind: procs[0].Kind, Key: "new"}, &r, 3*time.Second)
			answered <- ok
		}()

		c.await("the target commits", 5*time.Second, func() bool { return c.owned(nodeB) > 0 })
		time.Sleep(time.Second) // simulated: the source blames the target before it learns of the commit
		c.look(func(*ownership.Table) { source.cut = false; source.follow() })

		if !<-answered {
			t.Error("a forwarded request still waits for the broken stream after the commit")
		}

		broken.Store(false)

		began := time.Now()
		c.populate(k, procs)

		if took := time.Since(began); took > time.Second {
			t.Errorf("the writes took %v", took)
		}

		c.await("all shards move and keep their mirror", 10*time.Second, func() bool { return c.synced(nodeB) == testShards })
		c.verify([]*client{k}, procs)
	})
}

func blameless(_ int, cfg *Config) { cfg.Blame = func(context.Context, Peer) error { return nil } }

// deaf is a connection that breaks when the first answer arrives.
type deaf struct{ net.Conn }

func (d *deaf) Read(b []byte) (int, error) {
	_, _ = d.Conn.Read(b)
	d.Close()

	return 0, errCut
}

// oneFrame is a connection that breaks once it has carried one frame each way.
type oneFrame struct {
	net.Conn

	answer *bytes.Reader
	writes atomic.Int32
}

func (o *oneFrame) Write(b []byte) (int, error) {
	if o.writes.Add(1) > 1 {
		return 0, errCut
	}

	return o.Conn.Write(b)
}

func (o *oneFrame) Read(b []byte) (int, error) {
	if o.answer == nil {
		t, payload, err := wire.ReadOne(o.Conn)
		if err != nil {
			return 0, err
		}

		encoded, err := wire.AppendFrame(nil, t, payload)
		if err != nil {
			return 0, err
		}

		o.answer = bytes.NewReader(encoded)
	}

	return o.answer.Read(b)
}
