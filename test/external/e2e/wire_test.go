//go:build netns && e2e

package e2e_test

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/net/transport"
)

// The ports of every host.
const (
	gossipPort = ":7946"
	dataPort   = ":7947"
)

// gossiping is the protocol of the gossip port, UDP and TCP. Those of the data
// port are named as in package transport; what belongs to none is "".
const gossiping = "gossip"

// A packet is on its way between two hosts, which are numbered from 0.
type packet struct {
	from, to int
	protocol string
	bytes    []byte
}

// reset turns a segment of a connection to a data port into a TCP reset, as a firewall may send.
func (p packet) reset() {
	const flags, checksum, rst = 13, 16, 4

	if p.protocol == "" || p.protocol == gossiping {
		return
	}

	segment := p.bytes[int(p.bytes[0]&15)*4:]
	sum := uint32(^binary.BigEndian.Uint16(segment[checksum:])) + uint32(rst&^segment[flags])
	segment[flags] |= rst
	binary.BigEndian.PutUint16(segment[checksum:], ^uint16(sum+sum>>16))
}

// A fault says what becomes of a packet: it is lost, or late.
type fault func(packet) (lost bool, late time.Duration)

// A wire connects hosts, and does to packets what it is told to.
type wire struct {
	hosts []*host
	fault atomic.Pointer[fault]

	mu          sync.Mutex // guards the field below
	connections map[connection]string
}

// A connection of TCP, the side that dialled first.
type connection struct{ from, to netip.AddrPort }

// newWire makes hosts that are connected.
func newWire(t *testing.T, n int) *wire {
	t.Helper()

	w := &wire{connections: map[connection]string{}}
	w.heal()

	for i := range n {
		w.hosts = append(w.hosts, newHost(t, netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)})))
	}

	var carrying sync.WaitGroup
	for i := range w.hosts {
		carrying.Go(func() { w.carry(i) })
	}

	t.Cleanup(func() { // before the links are closed, which newHost does
		for _, h := range w.hosts {
			_ = h.link.Close()
		}

		carrying.Wait()
	})

	return w
}

// suffer applies a fault to all packets from now on.
func (w *wire) suffer(f fault) { w.fault.Store(&f) }

func (w *wire) heal() { w.suffer(func(packet) (bool, time.Duration) { return false, 0 }) }

// carry passes on what a host sends until its link is closed.
func (w *wire) carry(from int) {
	const most = 1 << 16

	for buf := make([]byte, most); ; {
		n, err := w.hosts[from].link.Read(buf)
		if err != nil {
			return
		}

		b := buf[:n]

		to, protocol := w.look(b)
		if to < 0 {
			continue
		}

		switch lost, late := (*w.fault.Load())(packet{from, to, protocol, b}); {
		case lost:
		case late > 0:
			b = bytes.Clone(b)
			time.AfterFunc(late, func() { w.deliver(to, b) })
		default:
			w.deliver(to, b)
		}
	}
}

func (w *wire) deliver(to int, b []byte) {
	_, _ = w.hosts[to].link.Write(b) // a full queue loses packets, as any
}

// look finds out where a packet of IPv4 goes, -1 for nowhere, and what it is
// about.
func (w *wire) look(b []byte) (to int, protocol string) {
	const (
		tcp, udp = 6, 17
		shortest = 20 // bytes of either header, but for UDP
	)

	if len(b) < shortest || b[0]>>4 != 4 {
		return -1, ""
	}

	source, target := netip.AddrFrom4([4]byte(b[12:16])), netip.AddrFrom4([4]byte(b[16:20]))
	to = slices.IndexFunc(w.hosts, func(h *host) bool { return h.addr == target })
	body := b[min(int(b[0]&15)*4, len(b)):]

	if len(body) < 8 || (b[9] != tcp && b[9] != udp) {
		return to, ""
	}

	c := connection{
		netip.AddrPortFrom(source, binary.BigEndian.Uint16(body)), netip.AddrPortFrom(target, binary.BigEndian.Uint16(body[2:])),
	}

	if port := netip.MustParseAddrPort("0.0.0.0" + gossipPort).Port(); c.from.Port() == port || c.to.Port() == port {
		return to, gossiping
	}

	return to, w.protocolOf(c, body)
}

// protocolOf returns the protocol of a connection to a data port. The first thing
// that the side that dialled says names it, in plain text.
func (w *wire) protocolOf(c connection, segment []byte) string {
	const flags, syn, ack = 13, 2, 16

	w.mu.Lock()
	defer w.mu.Unlock()

	if len(segment) > flags && segment[flags]&(syn|ack) == syn {
		delete(w.connections, c) // another one had the same port
	}

	if p, known := w.connections[connection{c.to, c.from}]; known {
		return p
	}

	if p, known := w.connections[c]; known {
		return p
	}

	for _, p := range []string{transport.Raft, transport.RPC, transport.Handoff} {
		if bytes.Contains(segment, []byte(p)) {
			w.connections[c] = p

			return p
		}
	}

	return ""
}
