package memnet

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// The timeout before a retransmission doubles with each attempt, within the limits of Linux.
const (
	firstRetransmission = 200 * time.Millisecond
	lastRetransmission  = 2 * time.Minute
)

// A Network connects hosts. Make one with [New].
type Network struct {
	mu          sync.Mutex // guards the fields below
	hosts       map[netip.Addr]*Host
	cuts        map[direction]bool
	stops       func(w Way) bool // the filter set by CutWhere, or nil
	loss        float64
	lossy       func(from, to netip.Addr) float64       // the loss rates set by Lose, or nil
	delay       func(from, to netip.Addr) time.Duration // the latency set by Delay, or nil
	held        []heldPacket                            // from and to frozen hosts
	rng         *rand.Rand
	conns       map[*Conn]struct{}
	tap         atomic.Pointer[func(w Way, bytes int)]
	delaysDials atomic.Bool
	// rejects holds the cuts that refuse a dial instead of blocking it.
	rejects map[direction]bool
	// changed is closed and replaced when blocked dials should retry.
	changed chan struct{}
}

// A direction is an ordered pair of hosts.
type direction struct{ from, to netip.Addr }

// A Way is one direction of a connection, or of packets, as a firewall sees it.
type Way struct {
	From, To netip.Addr
	// Port is the port that was dialed, or that the packets are sent to.
	Port uint16
	// First holds the dialer's first write. It is nil before that write, and for packets.
	First []byte
}

// A heldPacket waits until neither its sender nor its receiver is frozen.
type heldPacket struct {
	packet

	to netip.AddrPort
}

// New returns an empty network without faults.
func New() *Network {
	return &Network{
		hosts:   map[netip.Addr]*Host{},
		cuts:    map[direction]bool{},
		rejects: map[direction]bool{},
		rng:     rand.New(rand.NewPCG(1, 2)),
		conns:   map[*Conn]struct{}{},
		changed: make(chan struct{}),
	}
}

// Host returns the host with the address ip, such as "10.0.0.1", and makes it
// if it does not exist. It panics if ip is not an IP address.
func (n *Network) Host(ip string) *Host {
	addr := netip.MustParseAddr(ip).Unmap()

	n.mu.Lock()
	defer n.mu.Unlock()

	h, ok := n.hosts[addr]
	if !ok {
		h = &Host{
			net: n, addr: addr, nextPort: firstEphemeral,
			listeners: map[uint16]*Listener{}, packets: map[uint16]*PacketConn{},
		}
		n.hosts[addr] = h
	}

	return h
}

// Cut stops all traffic between a and b, both ways and silently.
func (n *Network) Cut(a, b *Host) {
	n.cutWays(direction{a.addr, b.addr}, direction{b.addr, a.addr})
}

// Reject is like Cut, but resets the connections between a and b and refuses new ones.
func (n *Network) Reject(a, b *Host) {
	n.mu.Lock()
	n.rejects[direction{a.addr, b.addr}] = true
	n.rejects[direction{b.addr, a.addr}] = true
	n.mu.Unlock()

	n.Reset(func(w Way) bool { return w.From == a.addr && w.To == b.addr })
	n.Cut(a, b)
}

// CutOneWay stops all traffic from one host to another, silently.
func (n *Network) CutOneWay(from, to *Host) {
	n.cutWays(direction{from.addr, to.addr})
}

// Partition cuts every pair of hosts of which exactly one is in side. Hosts
// that are made later are not cut off.
func (n *Network) Partition(side ...*Host) {
	in := map[netip.Addr]bool{}
	for _, h := range side {
		in[h.addr] = true
	}

	n.mu.Lock()

	var ways []direction

	for a := range n.hosts {
		for b := range n.hosts {
			if in[a] != in[b] {
				ways = append(ways, direction{a, b})
			}
		}
	}

	n.mu.Unlock()
	n.cutWays(ways...)
}

// CutWhere silently blocks each [Way] for which stop returns true. It replaces the previous filter; nil blocks
// nothing. The function must depend only on its argument.
func (n *Network) CutWhere(stop func(w Way) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.stops = stop
	n.updatePipesLocked()
	n.notifyLocked()
}

// Expire fails the connections whose data is held back by a cut, as a kernel does when data stays unacknowledged:
// both ends read ETIMEDOUT. Freezing does not count as a cut, because a stopped process's kernel still
// acknowledges.
func (n *Network) Expire() { n.ExpireAfter(0) }

// ExpireAfter is [Network.Expire] for the connections that its calls have found held back for at least a time, or whose data has
// been in flight for that long. Called periodically, it simulates TCP_USER_TIMEOUT.
func (n *Network) ExpireAfter(limit time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for c := range n.conns {
		held := n.cutLocked(c) && c.in.holds()

		if !held {
			c.heldSince = time.Time{}
		} else if c.heldSince.IsZero() {
			c.heldSince = time.Now()
		}

		if (held && time.Since(c.heldSince) >= limit) || (limit > 0 && c.in.delays(limit)) {
			c.in.fail(syscall.ETIMEDOUT)
			c.out.fail(syscall.ETIMEDOUT)
		}
	}
}

// DelayDials makes each later dial take a round trip, with its retransmissions. Otherwise dials take no time.
func (n *Network) DelayDials() { n.delaysDials.Store(true) }

// dialTime returns how long a dial takes.
func (n *Network) dialTime(from, to netip.Addr) (total time.Duration) {
	if n.delaysDials.Load() {
		for _, way := range [...]direction{{from, to}, {to, from}} {
			total += n.latency(way) + n.retransmissions(way)
		}
	}

	return total
}

// Reset resets both ends of each connection for which pick returns true in either direction.
func (n *Network) Reset(pick func(w Way) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for c := range n.conns {
		if pick(c.wayLocked()) {
			c.in.fail(syscall.ECONNRESET)
			c.out.fail(syscall.ECONNRESET)
		}
	}
}

// Heal undoes Cut, Reject and CutOneWay between a and b: data in flight arrives, and blocked dials proceed.
func (n *Network) Heal(a, b *Host) {
	n.healWays(direction{a.addr, b.addr}, direction{b.addr, a.addr})
}

// HealAll removes all cuts except the filter of CutWhere.
func (n *Network) HealAll() {
	n.mu.Lock()

	ways := make([]direction, 0, len(n.cuts))
	for way := range n.cuts {
		ways = append(ways, way)
	}

	n.mu.Unlock()
	n.healWays(ways...)
}

// Drop makes each packet vanish with probability p, from 0 to 1. Streams are
// not affected.
func (n *Network) Drop(p float64) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.loss = p
}

// Lose makes f determine the share of traffic that is lost from one host to another, from 0 to 1. A lost packet
// vanishes. A lost write to a stream is retransmitted, which delays it and all later data. The function must not use
// the network. Nil removes the losses.
func (n *Network) Lose(f func(from, to netip.Addr) float64) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.lossy = f
}

func (n *Network) losesLocked(way direction) bool {
	return n.lossy != nil && n.rng.Float64() < n.lossy(way.from, way.to)
}

// retransmissions returns the time that a write to a stream spends on lost attempts.
func (n *Network) retransmissions(way direction) (total time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for timeout := firstRetransmission; timeout <= lastRetransmission && n.losesLocked(way); timeout *= 2 {
		total += timeout
	}

	return total
}

// Delay makes f determine the latency from one host to another. Its result may vary between calls, and it must not
// use the network. Nil removes the latency.
func (n *Network) Delay(f func(from, to netip.Addr) time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.delay = f
}

// Tap calls f for each packet and each write to a stream; nil removes the tap. The function is called concurrently
// and must not use the network.
func (n *Network) Tap(f func(w Way, bytes int)) {
	if f == nil {
		n.tap.Store(nil)
	} else {
		n.tap.Store(&f)
	}
}

func (n *Network) latency(way direction) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.delay == nil {
		return 0
	}

	return n.delay(way.from, way.to)
}

func (n *Network) cutWays(ways ...direction) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, way := range ways {
		n.cuts[way] = true
	}

	n.updatePipesLocked()
}

func (n *Network) healWays(ways ...direction) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, way := range ways {
		delete(n.cuts, way)
		delete(n.rejects, way)
	}

	n.updatePipesLocked()
	n.notifyLocked()
}

// updatePipesLocked tells each pipe whether it is cut. Lock order: the network before a pipe.
func (n *Network) updatePipesLocked() {
	for c := range n.conns {
		c.in.setCut(n.cutLocked(c) || n.frozenLocked(c.remote.Addr(), c.local.Addr()))
	}
}

// cutLocked reports whether traffic toward this end of a connection is blocked.
func (n *Network) cutLocked(c *Conn) bool {
	return n.cuts[direction{c.remote.Addr(), c.local.Addr()}] || (n.stops != nil && n.stops(c.wayLocked()))
}

// wayLocked describes the direction toward this end of a connection.
func (c *Conn) wayLocked() Way {
	return Way{From: c.remote.Addr(), To: c.local.Addr(), Port: c.hello.port, First: c.hello.first}
}

// stoppedLocked reports whether the filter of CutWhere blocks a new connection.
func (n *Network) stoppedLocked(from netip.Addr, to netip.AddrPort) bool {
	return n.stops != nil && (n.stops(Way{From: from, To: to.Addr(), Port: to.Port()}) ||
		n.stops(Way{From: to.Addr(), To: from, Port: to.Port()}))
}

func (n *Network) frozenLocked(a, b netip.Addr) bool {
	for _, addr := range [...]netip.Addr{a, b} {
		if h := n.hosts[addr]; h != nil && h.frozen {
			return true
		}
	}

	return false
}

// notifyLocked makes blocked dials retry.
func (n *Network) notifyLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// send delivers a packet to the socket bound to an address, subject to the current faults.
func (n *Network) send(to netip.AddrPort, pk packet) {
	if tap := n.tap.Load(); tap != nil {
		(*tap)(Way{From: pk.from.Addr(), To: to.Addr(), Port: to.Port()}, len(pk.data))
	}

	if d := n.latency(direction{pk.from.Addr(), to.Addr()}); d > 0 {
		time.AfterFunc(d, func() { n.arrive(to, pk) })
	} else {
		n.arrive(to, pk)
	}
}

func (n *Network) arrive(to netip.AddrPort, pk packet) {
	n.mu.Lock()
	defer n.mu.Unlock()

	switch way := (direction{pk.from.Addr(), to.Addr()}); {
	case n.cuts[way], n.loss > 0 && n.rng.Float64() < n.loss, n.losesLocked(way):
	case n.stops != nil && n.stops(Way{From: way.from, To: way.to, Port: to.Port()}):
	case n.frozenLocked(way.from, way.to):
		if len(n.held) < PacketQueue {
			n.held = append(n.held, heldPacket{pk, to})
		}
	default:
		if h := n.hosts[to.Addr()]; h != nil && h.packets[to.Port()] != nil {
			h.packets[to.Port()].deliver(pk)
		}
	}
}

// connect tries to open a connection. If the path is blocked, it returns only a channel that is closed when the
// caller should retry.
func (n *Network) connect(from *Host, to netip.AddrPort) (*Conn, <-chan struct{}, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	target, ok := n.hosts[to.Addr()]

	switch {
	case !ok:
		return nil, nil, syscall.EHOSTUNREACH
	case n.rejects[direction{from.addr, to.Addr()}]:
		return nil, nil, syscall.ECONNREFUSED
	case n.cuts[direction{from.addr, to.Addr()}] || n.cuts[direction{to.Addr(), from.addr}],
		n.frozenLocked(from.addr, to.Addr()), n.stoppedLocked(from.addr, to):
		return nil, n.changed, nil
	}

	listener, ok := target.listeners[to.Port()]
	if !ok {
		return nil, nil, syscall.ECONNREFUSED
	}

	local := netip.AddrPortFrom(from.addr, from.portLocked())
	near, far := newConns(n, local, to)

	select {
	case listener.backlog <- far:
	default:
		return nil, nil, syscall.ECONNREFUSED
	}

	n.conns[near] = struct{}{}
	n.conns[far] = struct{}{}

	return near, nil, nil
}

// introduce records the first bytes of a connection, which the filter of CutWhere may match.
func (n *Network) introduce(c *Conn, first []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()

	c.hello.first = append([]byte(nil), first...)

	if n.stops != nil {
		n.updatePipesLocked()
	}
}

func (n *Network) forget(c *Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()

	delete(n.conns, c)
}

// parse reads an address of this host: "ip:port", ":port" or "0.0.0.0:port".
func (h *Host) parse(addr string) (netip.AddrPort, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("memnet: address %q: %w", addr, err)
	}

	if host == "" {
		host = h.addr.String()
	}

	ap, err := netip.ParseAddrPort(net.JoinHostPort(host, port))
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("memnet: address %q: %w", addr, err)
	}

	ip := ap.Addr().Unmap()
	if ip.IsUnspecified() {
		ip = h.addr
	}

	return netip.AddrPortFrom(ip, ap.Port()), nil
}
