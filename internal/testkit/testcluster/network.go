package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

const (
	gossipPort  = ":7946"
	dataPort    = ":7947"
	adminPort   = ":7950"
	opsPort     = ":7951"
	gatewayPort = ":7952"
)

// Network returns the simulated network, for faults other than partitions.
func (c *Cluster) Network() *memnet.Network { return c.network }

// Host returns the simulated machine with a name, and creates it on first use.
func (c *Cluster) Host(name string) *memnet.Host {
	if c.hosts[name] == nil {
		i := len(c.hosts) + 1
		c.hosts[name] = c.network.Host(fmt.Sprintf("10.0.%d.%d", i/256, i%256))

		for _, other := range c.isolated {
			c.network.Cut(c.hosts[name], other)
		}
	}

	return c.hosts[name]
}

// Addr returns the gossip address of the simulated machine with a name.
func (c *Cluster) Addr(name string) string { return c.Host(name).IP() + gossipPort }

// Partition silently cuts the machines of the nodes off from all others, including later ones.
func (c *Cluster) Partition(side ...*Node) {
	hosts := make([]*memnet.Host, len(side))
	for i, n := range side {
		hosts[i] = n.link.host
	}

	c.network.Partition(hosts...)
	c.isolated = append(c.isolated, hosts...)
}

// Heal removes all partitions.
func (c *Cluster) Heal() {
	c.network.HealAll()
	c.isolated = nil
}

// Isolated reports whether the machine of n was passed to [Cluster.Partition] since the last
// [Cluster.Heal].
func (c *Cluster) Isolated(n *Node) bool { return slices.Contains(c.isolated, n.link.host) }

// A link connects one run of a node to its simulated machine. It goes down for good when the node is killed, so
// that the node's remaining goroutines cannot open sockets while a new node uses the machine.
type link struct {
	host  *memnet.Host
	space func(path string) (free, total int64) // may be nil
	build builds.Build
	down  atomic.Bool

	observe func(t *ownership.Table) // may be nil
}

// Build implements [builds.Simulated].
func (l *link) Build() builds.Build { return l.build }

// Space simulates the measurement of the volume that holds a node's backups. Zeros mean that its size is unknown.
func (l *link) Space(path string) (free, total int64) {
	if l.space == nil {
		return 0, 0
	}

	return l.space(path)
}

// RunQueue implements [runqueue.Simulated].
func (l *link) RunQueue() func() runqueue.Reading { return l.host.RunQueue }

// Sync simulates the sync by which a node measures its disk.
func (l *link) Sync(ctx context.Context) error {
	clock.Pause(ctx, time.Duration(l.host.SyncTime.Load()))

	return ctx.Err()
}

// Applied passes the table to [Observed.Observe], unless the node was killed.
func (l *link) Applied(t *ownership.Table) {
	if l.observe != nil && !l.down.Load() {
		l.observe(t)
	}
}

// NeedsNoSync implements [fsync.Needless].
func (*link) NeedsNoSync() {}

// Listen opens a stream listener.
func (l *link) Listen(addr string) (net.Listener, error) {
	if l.down.Load() {
		return nil, net.ErrClosed
	}

	return l.host.Listen(addr)
}

// ListenPacket opens a packet socket.
func (l *link) ListenPacket(addr string) (net.PacketConn, error) {
	if l.down.Load() {
		return nil, net.ErrClosed
	}

	return l.host.ListenPacket(addr)
}

// Dial opens a connection.
func (l *link) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if l.down.Load() {
		return nil, net.ErrClosed
	}

	conn, err := l.host.Dial(ctx, addr)
	if err == nil && l.down.Load() { // killed while dialing
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}

	return conn, err
}
