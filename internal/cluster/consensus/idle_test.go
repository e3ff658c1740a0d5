package consensus_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// While nothing happens a leader sends heartbeats, and next to nothing else.
func TestIdleLeaderIsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			followers = 2
			seconds   = 10
		)

		var sent atomic.Int64

		peers := form(t, newNetwork(), followers+1, func(c *consensus.Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
				conn, err := dial(ctx, id)

				return &countedConn{conn, &sent}, err
			}
		})
		wantRecords(t, propose(t, leaderOf(t, peers...), 0, 1), 1, peers...)
		<-time.After(time.Second)
		sent.Store(0)
		<-time.After(seconds * time.Second)

		// A heartbeat every 100 to 200 ms, and what is committed every 500 to 1000 ms.
		if n := sent.Load(); n < 5*followers*seconds || n > 11*followers*seconds {
			t.Errorf("an idle leader sent %d requests to %d followers in %d s, want 5 to 11 a second to each", n, followers, seconds)
		}

		stopAll(t, peers...)
	})
}

// A countedConn counts what is written to it.
type countedConn struct {
	net.Conn

	writes *atomic.Int64
}

func (c *countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)

	return c.Conn.Write(b)
}
