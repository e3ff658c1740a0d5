package consensus_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// Connections to a removed server are closed and dropped from Raft's pool. Otherwise each cleanup would close them
// again.
func TestRemovedServerIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := map[segue.NodeID]*dialRecorder{}
		n := newNetwork()
		peers := form(t, n, 3, func(c *consensus.Config) {
			p, dial := &dialRecorder{}, c.Dial
			calls[c.Store.Identity().Node] = p
			c.Dial = func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
				conn, err := dial(ctx, id)
				if err != nil {
					return nil, err
				}

				return p.dialed(id, conn), nil
			}
		})
		leader := leaderOf(t, peers...)
		removed := without(peers, leader)[0]

		propose(t, leader, 0, 1)
		must(t, leader.Remove(t.Context(), removed.ID()))
		<-time.After(3 * time.Minute)

		open, closes := calls[leader.ID()].to(removed.ID())
		if open > 0 {
			t.Errorf("%d connections to a server that was removed stay open", open)
		}

		<-time.After(10 * time.Minute)

		if _, again := calls[leader.ID()].to(removed.ID()); again != closes {
			t.Errorf("raft still holds connections to a server that was removed: they were closed %d times, then %d", closes, again)
		}

		stopAll(t, peers...)
	})
}

// A dialRecorder remembers the connections that a node has dialed.
type dialRecorder struct {
	mu    sync.Mutex // guards the field below
	calls []*call
}

type call struct {
	net.Conn

	to     segue.NodeID
	closes atomic.Int64
}

func (p *dialRecorder) dialed(to segue.NodeID, conn net.Conn) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()

	c := &call{Conn: conn, to: to}
	p.calls = append(p.calls, c)

	return c
}

// to returns how many connections to a node are open, and how often any was closed.
func (p *dialRecorder) to(id segue.NodeID) (open, closes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, c := range p.calls {
		if c.to == id {
			closes += c.closes.Load()

			if c.closes.Load() == 0 {
				open++
			}
		}
	}

	return open, closes
}

func (c *call) Close() error {
	c.closes.Add(1)

	return c.Conn.Close()
}
