package cluster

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

// boundData returns the address of the data listener.
func (c *Cluster) boundData() netip.AddrPort {
	addr, _ := netip.ParseAddrPort(c.DataAddr())

	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// advertisedDataPort returns the data port that peers are told.
func (c *Cluster) advertisedDataPort() uint16 {
	if port := c.cfg.mappedDataPort(); port != 0 {
		return uint16(port)
	}

	return c.boundData().Port()
}

// AdvertisedAddr returns the gossip address that peers are told, "" before [Cluster.Run]
// has determined it.
func (c *Cluster) AdvertisedAddr() string { return c.addrs().Gossip }

func (c *Cluster) addrs() ownership.Addrs {
	a := c.cfg.Addrs

	for _, m := range c.gossip.Members() {
		if m.Self {
			a.Gossip, a.Data = m.GossipAddr.String(), m.DataAddr
		}
	}

	return a
}
