package handoff

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// silent is a connection whose peer keeps reading, but stops sending at a given frame.
type silent struct {
	net.Conn

	in     splitter
	frames int
}

func (s *silent) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)

	n, ok := s.in.pass(b[:n], func() bool { s.frames--; return s.frames >= 0 })
	if ok || n > 0 || err != nil {
		return n, err
	}

	s.in, s.frames = splitter{}, 0

	if _, err := io.Copy(io.Discard, s.Conn); err != nil { // the deadline
		return 0, err
	}

	return 0, io.EOF
}

// took waits for the first Abort and returns the elapsed time.
func (c *testCluster) took(limit time.Duration) time.Duration {
	c.t.Helper()

	began := time.Now()

	c.await("an abort", limit, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()

		return len(c.reasons) > 0
	})

	return time.Since(began)
}

// docs/reference/limits.md: if any step hangs, the session is aborted in time and the source keeps serving.
func TestDeadlines(t *testing.T) {
	type limits struct{ least, most time.Duration }

	dialed := func(c *testCluster, f func(net.Conn) net.Conn) { c.nodes[nodeA].wrap = f }

	for name, tt := range map[string]struct {
		configure func(x int, cfg *Config)
		begin     func(c *testCluster)
		reason    string
		limits    limits
	}{
		"the dial hangs": {
			configure: func(_ int, cfg *Config) {
				cfg.Dial = func(ctx context.Context, _ segue.NodeID) (net.Conn, error) { <-ctx.Done(); return nil, ctx.Err() }
			},
			reason: "the session did not start: context deadline exceeded", limits: limits{10 * time.Second, 11 * time.Second},
		},
		"no WELCOME": {
			begin: func(c *testCluster) {
				dialed(c, func(conn net.Conn) net.Conn { return &silent{Conn: conn} })
			},
			// The target receives nothing afterwards.
			reason: "the session did not start: welcome", limits: limits{time.Second, 2 * time.Second},
		},
		"silence after WELCOME": {
			begin: func(c *testCluster) {
				var welcomed atomic.Bool

				dialed(c, func(conn net.Conn) net.Conn {
					if welcomed.Swap(true) {
						return &silent{Conn: conn} // RESUME gets no answer either
					}

					return &silent{Conn: conn, frames: 1}
				})
			},
			reason: "the stream was lost", limits: limits{time.Second, 2 * time.Second},
		},
		"a process is never active": {
			begin: func(c *testCluster) {
				c.nodes[nodeB].stall = make(chan struct{})
			},
			reason: "the session took longer than 2m0s", limits: limits{2 * time.Minute, 2*time.Minute + time.Second},
		},
		"raft says nothing to Open": {
			begin: func(c *testCluster) {
				c.mu.Lock()
				defer c.mu.Unlock()

				c.hidesOpen = true // Open is applied, but its proposer gets no response
			},
			reason: "", limits: limits{10 * time.Second, 12 * time.Second},
		},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, tt.configure, func(c *testCluster) {
				procs := addresses(20)
				k := newClient(c, 1)
				c.populate(k, procs)

				if tt.begin != nil {
					tt.begin(c)
				}

				c.assign(nodeB)

				if took := c.took(3 * time.Minute); took < tt.limits.least || took > tt.limits.most {
					t.Errorf("aborted after %s, want %s to %s", took, tt.limits.least, tt.limits.most)
				}

				c.mu.Lock()
				if !slices.ContainsFunc(c.reasons, func(s string) bool { return strings.Contains(s, tt.reason) }) {
					t.Errorf("reasons = %q, want %q", c.reasons, tt.reason)
				}
				c.mu.Unlock()

				c.assign(nodeA)

				for _, addr := range procs {
					if err := k.write(addr, time.Minute); err != nil {
						t.Error(err)
					}
				}

				c.await("everything is back", time.Minute, func() bool { return c.owned(nodeA) == testShards })
				c.verify([]*client{k}, procs)
			})
		})
	}
}

// A process cannot move during a turn. The reason for the abort names that process.
func TestTurnThatBlocksIsNamed(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(20)
		k := newClient(c, 1)
		c.populate(k, procs)

		free, source := make(chan struct{}), c.nodes[nodeA]
		source.turns = free

		var wg sync.WaitGroup

		wg.Go(func() {
			r := Request{Client: ClientID{ClientLane, 2}, N: 1, Base: 1, Body: Body{Name: "save", Bytes: make([]byte, 8)}}
			if e, ok := source.ask(procs[3], &r, time.Hour); !ok || e.Kind != EffectReply {
				t.Errorf("the turn that blocked = %+v, %v, want its reply", e, ok)
			}
		})
		time.Sleep(time.Second) // lets the turn start
		c.assign(nodeB)
		c.took(3 * time.Minute)

		c.mu.Lock()
		if want := `the session took longer than 2m0s: donor/3 has been running "save" for 2m`; !strings.HasPrefix(c.reasons[0], want) {
			t.Errorf("reasons = %q, want %q", c.reasons, want)
		}
		c.mu.Unlock()

		close(free)
		wg.Wait()
		c.await("all shards move", 5*time.Minute, func() bool { return c.owned(nodeB) == testShards })
	})
}

// A session's timeout applies to its next shard, so the whole session may take longer.
func TestSessionHasTimeForEachShard(t *testing.T) {
	in(t, func(_ int, cfg *Config) { cfg.SessionTimeout = 10 * time.Second }, func(c *testCluster) {
		procs := addresses(100)
		k := newClient(c, 1)
		c.populate(k, procs)

		one := make(chan struct{})
		c.nodes[nodeB].stall = one
		c.assign(nodeB)

		began := time.Now()

		for range procs {
			time.Sleep(time.Second / 2)
			one <- struct{}{}
		}

		c.await("all shards move", time.Second, func() bool { return c.owned(nodeB) == testShards })

		if took := time.Since(began); took < 4*10*time.Second || len(c.reasons) > 0 {
			t.Errorf("the session took %s, with aborts: %q", took, c.reasons)
		}

		c.verify([]*client{k}, procs)
	})
}

// A shard may exceed the timeout while it makes progress, up to an overall limit.
func TestSessionHasTimeForALargeShard(t *testing.T) {
	const each = time.Second / 2 // per process

	for _, tt := range []struct {
		limit time.Duration
		goes  bool
	}{{4 * time.Second, true}, {1500 * time.Millisecond, false}} {
		in(t, func(_ int, cfg *Config) { cfg.SessionTimeout = tt.limit }, func(c *testCluster) {
			procs := slices.DeleteFunc(addresses(1000), func(a segue.Address) bool { return segue.ShardOf(a, testShards) != 0 })[:40]
			k := newClient(c, 1)
			c.populate(k, procs)

			b, stall := c.nodes[nodeB], make(chan struct{})
			b.stall = stall
			c.assign(nodeB)

			for range procs {
				time.Sleep(each)

				select {
				case stall <- struct{}{}:
				default: // the session was aborted
				}
			}

			c.mu.Lock()
			if given := len(c.reasons) > 0; given == tt.goes {
				t.Errorf("with a limit of %v, the session was aborted: %v, %q", tt.limit, given, c.reasons)
			}
			c.mu.Unlock()

			b.mu.Lock()
			b.stall = nil
			b.mu.Unlock()

			close(stall)
			c.await("all shards move", time.Minute, func() bool { return c.owned(nodeB) == testShards })
			c.verify([]*client{k}, procs)
		})
	}
}

// A node that stops in the middle of a session returns at once.
func TestRunEndsDuringASession(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		k := newClient(c, 1)
		c.populate(k, addresses(20))

		c.nodes[nodeB].stall = make(chan struct{})
		c.assign(nodeB)
		c.await("flips begin", 5*time.Second, func() bool { return inMode(c, nodeA, protocol.Delegated) > 0 })

		began := time.Now()
		c.nodes[nodeA].kill()

		if took := time.Since(began); took > time.Second {
			t.Errorf("Run ended after %s", took)
		}
	})
}

// A busy target keeps signaling that it is alive, so a long activation does not count as silence.
func TestPingsKeepAStreamAlive(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(20)
		k := newClient(c, 1)
		c.populate(k, procs)

		stall := make(chan struct{})
		c.nodes[nodeB].stall = stall
		c.assign(nodeB)
		time.Sleep(time.Minute)

		c.nodes[nodeB].mu.Lock()
		c.nodes[nodeB].stall = nil
		c.nodes[nodeB].mu.Unlock()
		close(stall)

		c.await("all shards move", 10*time.Second, func() bool { return c.owned(nodeB) == testShards })

		if len(c.reasons) > 0 {
			t.Errorf("aborted: %q", c.reasons)
		}

		c.verify([]*client{k}, procs)
	})
}
