package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// lookupTimeout limits one look-up of a name.
const lookupTimeout = 3 * time.Second

// How long to wait for a seed's name to appear in DNS, and how often to look it up. An orchestrator may list a
// node only after its first health check.
const (
	seedWait  = 30 * time.Second
	seedRetry = 250 * time.Millisecond
)

// anywhere is an address of RFC 5737 that no machine has: the route to it is
// the default route. No packet is sent there.
func anywhere() netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, 1}), 9) }

// advertised finds the address under which others reach this node.
func (g *Gossip) advertised(ctx context.Context) (netip.AddrPort, error) {
	bound := g.sockets.addr

	if g.cfg.Advertise != "" {
		host, port, err := splitAdvertise(g.cfg.Advertise)
		if err != nil {
			return netip.AddrPort{}, err // unreachable after Validate
		}

		if port == 0 {
			port = bound.Port()
		}

		addrs, err := g.lookup(ctx, host, port)
		if err != nil {
			return netip.AddrPort{}, fmt.Errorf("advertised address: %w", err)
		}

		i := max(0, slices.IndexFunc(addrs, func(a netip.AddrPort) bool { return reachable(bound, a.Addr()) }))
		if addrs[i].Addr().IsUnspecified() {
			return netip.AddrPort{}, fmt.Errorf("advertised address %q: a wildcard address is not reachable", g.cfg.Advertise)
		}

		return addrs[i], nil
	}

	if !bound.Addr().IsUnspecified() {
		return bound, nil
	}

	if data := g.cfg.Data.Addr(); data.IsValid() && !data.IsUnspecified() {
		return netip.AddrPortFrom(data, bound.Port()), nil // peers use one IP for both ports, and the data port has only this one
	}

	return g.towardsSeeds(ctx, bound)
}

// towardsSeeds chooses among the machine's addresses: the one that reaches a seed, or else that of the default route.
func (g *Gossip) towardsSeeds(ctx context.Context, bound netip.AddrPort) (netip.AddrPort, error) {
	seeds := g.awaitSeeds(ctx)
	for _, to := range seeds {
		if ip, err := sourceOf(ctx, to.String()); err == nil && reachable(bound, ip) {
			return netip.AddrPortFrom(ip, bound.Port()), nil
		}
	}

	if len(seeds) > 0 && len(g.cfg.Seeds) > 0 {
		return netip.AddrPort{}, fmt.Errorf("no address of %s has a route to the seeds %v; "+
			"bind to [::] for IPv6 seeds, or set --advertise to a host, an interface or a CIDR range", g.cfg.Bind, seeds)
	}

	if ip, err := sourceOf(ctx, anywhere().String()); err == nil && reachable(bound, ip) {
		return netip.AddrPortFrom(ip, bound.Port()), nil
	}

	ip, err := ownAddr(bound)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%s is a wildcard address and this machine has no route: %w: set the address to advertise",
			g.cfg.Bind, err)
	}

	return netip.AddrPortFrom(ip, bound.Port()), nil
}

// awaitSeeds resolves the seeds. On a machine in several networks it waits for a name that does not
// exist yet, since only its address tells which network the cluster uses.
func (g *Gossip) awaitSeeds(ctx context.Context) []netip.AddrPort {
	for until := time.Now().Add(seedWait); ; {
		limited, cancel := context.WithTimeout(ctx, lookupTimeout)
		seeds, _ := g.resolveAll(limited)

		cancel()

		if len(seeds) > 0 || len(g.cfg.Seeds) == 0 || !multihomed() || time.Now().After(until) || !clock.Pause(ctx, seedRetry) {
			return seeds
		}
	}
}

// multihomed reports whether the machine has several IPv4 or several IPv6 addresses that peers could use.
func multihomed() bool {
	addrs, _ := net.InterfaceAddrs() // an error counts as not multihomed
	seen := map[int]bool{}

	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			if seen[prefix.Addr().BitLen()] {
				return true
			}

			seen[prefix.Addr().BitLen()] = true
		}
	}

	return false
}

// reachable reports whether a socket bound to an address can serve ip. An IPv6 socket serves both families.
func reachable(bound netip.AddrPort, ip netip.Addr) bool { return bound.Addr().Is6() || ip.Is4() }

// sourceOf returns the address of this machine from which to is reached. It
// connects a UDP socket, which sends nothing.
func sourceOf(ctx context.Context, to string) (netip.Addr, error) {
	var d net.Dialer

	conn, err := d.DialContext(ctx, "udp", to)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("route to %s: %w", to, err)
	}

	local, err := netip.ParseAddrPort(conn.LocalAddr().String())

	return local.Addr().Unmap().WithZone(""), errors.Join(err, conn.Close())
}

// ownAddr returns an address of this machine: a private one, or else a global
// one, or else loopback.
func ownAddr(bound netip.AddrPort) (netip.Addr, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("list the machine's addresses: %w", err)
	}

	var best netip.Addr

	for _, a := range addrs {
		prefix, err := netip.ParsePrefix(a.String())
		if err != nil || prefix.Addr().IsLinkLocalUnicast() || !reachable(bound, prefix.Addr().Unmap()) {
			continue
		}

		if ip := prefix.Addr().Unmap(); !best.IsValid() || rank(ip) > rank(best) {
			best = ip
		}
	}

	if !best.IsValid() {
		return netip.Addr{}, errors.New("the machine has no address")
	}

	return best, nil
}

func rank(ip netip.Addr) int {
	switch {
	case ip.IsLoopback():
		return 0
	case !ip.IsPrivate():
		return 1
	case ip.Is6():
		return 2
	}

	return 3
}

// resolve returns the addresses that "host:port" stands for, at least one.
func (g *Gossip) resolve(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	host, port, err := splitHostPort(addr)
	if err != nil {
		return nil, err
	}

	return g.lookup(ctx, host, port)
}

func (g *Gossip) lookup(ctx context.Context, host string, port uint16) ([]netip.AddrPort, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap().WithZone(""), port)}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	ips, err := g.cfg.Resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("look up %s: %w", host, err)
	}

	if len(ips) == 0 {
		return nil, fmt.Errorf("look up %s: no addresses", host)
	}

	addrs := make([]netip.AddrPort, 0, len(ips))
	for _, ip := range ips {
		addrs = append(addrs, netip.AddrPortFrom(ip.Unmap().WithZone(""), port))
	}

	return addrs, nil
}
