package transport_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

var nodeC = segue.NodeID{0xc, 15: 1}

// A triangle is three nodes that echo, each on a host of its own. A message takes
// 10 ms.
type triangle struct {
	net   *memnet.Network
	hosts map[segue.NodeID]*memnet.Host
	peers map[segue.NodeID]*peer
	asked int // times that a relay was looked for
}

func newTriangle(t *testing.T) *triangle {
	t.Helper()

	keys := cluster(t)
	w := &triangle{net: memnet.New(), hosts: map[segue.NodeID]*memnet.Host{}, peers: map[segue.NodeID]*peer{}}
	w.net.Delay(func(netip.Addr, netip.Addr) time.Duration { return 10 * time.Millisecond })

	for _, node := range []segue.NodeID{nodeA, nodeB, nodeC} {
		w.hosts[node] = w.net.Host(fmt.Sprintf("10.0.0.%d", node[0]))
		w.peers[node] = w.start(t, keys, node)
	}

	return w
}

func (w *triangle) start(t *testing.T, keys *identity.Keys, node segue.NodeID) *peer {
	t.Helper()

	return start(t, keys, node, func(c *transport.Config) {
		c.Network, c.Bind = w.hosts[node], w.hosts[node].IP()+":7947"
		c.Resolve = func(other segue.NodeID) (string, bool) {
			host, ok := w.hosts[other]
			if !ok {
				return "", false
			}

			return host.IP() + ":7947", true
		}
		c.Relays = func(segue.NodeID) []segue.NodeID {
			w.asked++

			return []segue.NodeID{nodeC}
		}
	})
}

// dial connects A to B, and also returns the relay and the time taken.
func (w *triangle) dial(t *testing.T) (c *transport.Conn, relay segue.NodeID, took time.Duration) {
	t.Helper()

	began := time.Now()

	c, err := w.peers[nodeA].Dial(t.Context(), nodeB, transport.RPC)
	if err != nil {
		t.Fatal(err)
	}

	took = time.Since(began)
	relay, _ = c.Relay()

	if c.Peer().Node != nodeB {
		t.Fatalf("the peer is %v, want %v", c.Peer().Node, nodeB)
	}

	return c, relay, took
}

func TestANodeIsReachedThroughAnotherOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTriangle(t)

		c, relay, direct := w.dial(t)
		if !relay.IsZero() || w.asked != 0 {
			t.Errorf("without a fault the way is through %v, and %d relays were asked", relay, w.asked)
		}

		_ = c.Close()

		w.net.Cut(w.hosts[nodeA], w.hosts[nodeB])

		c, relay, took := w.dial(t)
		if relay != nodeC || took > time.Second {
			t.Errorf("with a cut the way is through %v after %v, want %v within a second", relay, took, nodeC)
		}

		sent := make([]byte, 300_000)
		for i := range sent {
			sent[i] = byte(rand.Uint32())
		}

		go func() {
			_, _ = c.Write(sent)
			_ = c.CloseWrite()
		}()

		if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the echo has %d bytes (%v), want the %d that were sent", len(got), err, len(sent))
		}

		_ = c.Close()

		c, relay, took = w.dial(t)
		if relay != nodeC || took > 4*direct {
			t.Errorf("the next time, the way is through %v after %v, want %v at once", relay, took, nodeC)
		}

		_ = c.Close()

		w.net.Heal(w.hosts[nodeA], w.hosts[nodeB])

		c, relay, took = w.dial(t)
		if !relay.IsZero() || took > direct {
			t.Errorf("without the cut the way is through %v after %v, want a direct one after %v", relay, took, direct)
		}

		_ = c.Close()
	})
}

func TestARejectedLinkIsRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTriangle(t)
		w.net.Reject(w.hosts[nodeA], w.hosts[nodeB])

		for i, want := range []segue.NodeID{nodeC, nodeC, {}} {
			if want.IsZero() {
				w.net.HealAll()
			}

			c, relay, _ := w.dial(t)
			if relay != want {
				t.Errorf("dial %d went through %v, want %v", i, relay, want)
			}

			_ = c.Close()
		}
	})
}

// reset resets the connections from a to b.
func (w *triangle) reset(a, b segue.NodeID) {
	from, to := w.hosts[a].IP(), w.hosts[b].IP()

	w.net.Reset(func(way memnet.Way) bool { return way.From.String() == from && way.To.String() == to })
}

// dialAndReset dials B, and resets the connections to it after some time. It returns the relay, if the dial got that far.
func (w *triangle) dialAndReset(t *testing.T, after time.Duration) (relay segue.NodeID) {
	t.Helper()

	timer := time.AfterFunc(after, func() {
		w.reset(nodeA, nodeB)
		w.reset(nodeC, nodeB)
	})
	defer timer.Stop()

	c, err := w.peers[nodeA].Dial(t.Context(), nodeB, transport.RPC)
	if err != nil {
		return relay
	}

	defer c.Close()

	_, _ = c.Read(make([]byte, 1)) // waits for the reset
	relay, _ = c.Relay()

	return relay
}

// wantRelay checks the route of a new connection from A to B. The zero ID stands for the direct route.
func (w *triangle) wantRelay(t *testing.T, when string, want segue.NodeID) {
	t.Helper()

	c, relay, _ := w.dial(t)
	defer c.Close()

	if err := ping(c); err != nil || relay != want {
		t.Errorf("%s, the way is through %v (%v), want %v", when, relay, err, want)
	}
}

func TestALinkThatResetsConnectionsIsRelayed(t *testing.T) {
	for name, after := range map[string]time.Duration{"in the handshake": 35 * time.Millisecond, "once established": 100 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTriangle(t)

				for range 3 {
					w.wantRelay(t, "before the third reset", segue.NodeID{})
					w.dialAndReset(t, after)
				}

				w.wantRelay(t, "after three resets", nodeC)
				w.wantRelay(t, "the next time", nodeC)

				time.Sleep(time.Minute) // simulated: the preference expires
				w.wantRelay(t, "a minute later", segue.NodeID{})
			})
		})
	}
}

// If all links of a node reset connections, a relay only lengthens the handshake.
func TestARelayThatIsResetTooLosesItsHeadStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTriangle(t)

		for i, want := range []segue.NodeID{{}, {}, {}, nodeC, {}, {}, {}, nodeC} {
			if relay := w.dialAndReset(t, 300*time.Millisecond); relay != want {
				t.Errorf("dial %d went through %v, want %v", i, relay, want)
			}
		}
	})
}

func TestOccasionalResetsKeepTheDirectRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTriangle(t)

		for range 3 {
			w.dialAndReset(t, 3*time.Second)
		}

		w.wantRelay(t, "after resets of old connections", segue.NodeID{})

		for range 3 {
			w.dialAndReset(t, 100*time.Millisecond)
			time.Sleep(10 * time.Second) // simulated: the reset is forgotten
		}

		w.wantRelay(t, "after rare resets", segue.NodeID{})

		var conns [3]*transport.Conn
		for i := range conns {
			conns[i], _, _ = w.dial(t)
		}

		w.reset(nodeA, nodeB)

		for _, c := range conns {
			if err := ping(c); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("ping = %v, want %v", err, syscall.ECONNRESET)
			}

			_ = c.Close()
		}

		w.wantRelay(t, "after one reset of several connections", segue.NodeID{})
	})
}

func TestANodeThatHasExitedRefuses(t *testing.T) {
	for name, limit := range map[string]time.Duration{"working relay": 300 * time.Millisecond, "silent relay": 2 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTriangle(t)
				w.peers[nodeB].stop()

				if name == "silent relay" {
					w.net.Partition(w.hosts[nodeC])
				}

				began := time.Now()

				for range 5 {
					if _, err := w.peers[nodeA].Dial(t.Context(), nodeB, transport.RPC); !errors.Is(err, syscall.ECONNREFUSED) {
						t.Errorf("Dial = %v, want %v", err, syscall.ECONNREFUSED)
					}
				}

				if took := time.Since(began); w.asked != 1 || took > limit {
					t.Errorf("five dials tried the relays %d times in %v, want once within %v", w.asked, took, limit)
				}
			})
		})
	}
}

func TestANodeThatNobodyReaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTriangle(t)
		w.net.Partition(w.hosts[nodeB])

		began := time.Now()

		_, err := w.peers[nodeA].Dial(t.Context(), nodeB, transport.RPC)
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != transport.DefaultHandshakeTimeout {
			t.Errorf("Dial = %v after %v, want %v after %v", err, took, context.DeadlineExceeded, transport.DefaultHandshakeTimeout)
		}
	})
}

// A relay that stops closes its tunnels, even to a silent peer.
func TestARelayStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTriangle(t)
		w.net.Cut(w.hosts[nodeA], w.hosts[nodeB])

		c, _, _ := w.dial(t)
		defer c.Close()

		w.hosts[nodeB].Freeze()

		began := time.Now()

		w.peers[nodeC].stop()

		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("the relay took %v to stop", took)
		}

		if _, err := c.Read(make([]byte, 1)); err == nil {
			t.Error("the connection goes on without its relay")
		}

		w.hosts[nodeB].Thaw()
	})
}
