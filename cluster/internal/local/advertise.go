package local

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// portOf returns the port of "host:port", 0 if there is none.
func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.ParseUint(port, 10, 16)

	return int(n)
}

// mappedDataPort returns the data port to advertise, or 0 to advertise the port that is bound. If
// AdvertiseDataPort is not set and the port of Data is that of Bind plus 1, the result is the port of Advertise
// plus 1.
func (c Config) mappedDataPort() int {
	bind, advertised := portOf(c.Bind), portOf(c.Advertise)

	if c.AdvertiseDataPort == 0 && advertised != 0 && bind != 0 && portOf(c.Data) == bind+1 {
		return advertised + 1
	}

	return c.AdvertiseDataPort
}

func (c Config) validateAdvertise() error {
	if port := c.mappedDataPort(); port < 0 || port > math.MaxUint16 {
		return fmt.Errorf("advertised data port %d is not between 1 and 65535; set --advertise-data-port", port)
	}

	return nil
}

// BoundData returns the address of the data listener.
func (n *Node) BoundData() netip.AddrPort {
	addr, _ := netip.ParseAddrPort(n.DataAddr())

	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// advertisedDataPort returns the data port that peers are told.
func (n *Node) advertisedDataPort() uint16 {
	if port := n.cfg.mappedDataPort(); port != 0 {
		return uint16(port)
	}

	return n.BoundData().Port()
}

// AdvertisedAddr returns the gossip address that peers are told, "" before gossip
// has determined it.
func (n *Node) AdvertisedAddr() string { return n.Addrs().Gossip }

// Addrs returns the addresses that this node advertises.
func (n *Node) Addrs() ownership.Addrs {
	a := n.cfg.Addrs

	for _, m := range n.Gossip.Members() {
		if m.Self {
			a.Gossip, a.Data = m.GossipAddr.String(), m.DataAddr
		}
	}

	return a
}
