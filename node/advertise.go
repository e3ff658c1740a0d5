package node

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// resolveAdvertise replaces an interface name or a CIDR range in Config.Advertise by the machine's address on that
// interface or in that range. It leaves a host name or IP address unchanged.
func resolveAdvertise(c *Config) error {
	selector, port := splitAdvertise(c.Advertise)

	var (
		addrs []net.Addr
		fits  = func(ip netip.Addr) bool { return !ip.IsLinkLocalUnicast() }
	)

	if strings.Contains(selector, "/") {
		subnet, err := netip.ParsePrefix(selector)
		if err != nil {
			return fmt.Errorf("advertise: want a host, an interface or a range such as 10.0.1.0/24: %w", err)
		}

		fits = subnet.Contains
		addrs, _ = net.InterfaceAddrs() // on failure, the error below lists no addresses
	} else {
		device, err := net.InterfaceByName(selector)
		if err != nil {
			return nil //nolint:nilerr // the selector is a host, not an interface
		}

		addrs, _ = device.Addrs()
	}

	bindHost, _, _ := net.SplitHostPort(c.Bind)
	bound, _ := netip.ParseAddr(bindHost)

	for _, a := range addrs {
		prefix, err := netip.ParsePrefix(a.String())
		if ip := prefix.Addr().Unmap(); err == nil && fits(ip) && (ip.Is4() || !bound.Is4()) {
			c.Advertise = ip.String()
			if port != "" {
				c.Advertise = net.JoinHostPort(c.Advertise, port)
			}

			return nil
		}
	}

	return fmt.Errorf("advertise: none of the addresses %v fits %s and --bind %s; correct --advertise", addrs, selector, c.Bind)
}
