package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// probeTimeout limits a connection attempt to an advertised address of this machine.
const probeTimeout = time.Second

// accepts reports whether a socket bound to an address receives what is sent to another.
func accepts(bound, to netip.AddrPort) bool {
	return bound.Port() == to.Port() && (bound.Addr() == to.Addr() || (bound.Addr().IsUnspecified() && reachable(bound, to.Addr())))
}

// checkListening returns an error if peers cannot reach the gossip or data port through the advertised address. An
// address that is not this machine's cannot be checked, because NAT may forward it here.
func (g *Gossip) checkListening(ctx context.Context, advertised netip.AddrPort) error {
	for _, l := range [...]struct {
		flag      string
		bound, to netip.AddrPort
	}{
		{"--bind", g.sockets.addr, advertised},
		{"--data", g.cfg.Data, netip.AddrPortFrom(advertised.Addr(), g.Meta().DataPort)},
	} {
		switch {
		case !l.bound.IsValid() || accepts(l.bound, l.to):
		case g.cfg.Advertise == "" && l.to.Port() == l.bound.Port(), g.refused(ctx, l.bound, l.to):
			return fmt.Errorf("this node would advertise %s, but listens on %s; set %s to that host or to the wildcard address, "+
				"or correct --advertise", l.to, l.bound, l.flag)
		case l.bound.Addr().IsLoopback() && !l.to.Addr().IsLoopback():
			g.log.WarnContext(ctx, "the advertised address needs a tunnel to reach a loopback listener",
				"advertised", l.to, "bound", l.bound, "flag", l.flag)
		}
	}

	return nil
}

// refused reports whether to is an address of this machine at which nothing listens, not
// even a proxy.
func (g *Gossip) refused(ctx context.Context, bound, to netip.AddrPort) bool {
	// A container may publish its ports on the host's loopback interface, which cannot be probed from inside it.
	published := bound.Addr().IsUnspecified() && to.Addr().IsLoopback() && to.Port() != bound.Port()

	if _, sockets := g.cfg.Network.(system); !sockets || published || !isLocal(to.Addr()) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	conn, err := g.cfg.Network.Dial(ctx, to.String())
	if err == nil {
		_ = conn.Close()
	}

	return errors.Is(err, syscall.ECONNREFUSED)
}

func isLocal(ip netip.Addr) bool {
	addrs, _ := net.InterfaceAddrs() // after an error, only loopback is known to be local

	return ip.IsLoopback() || slices.ContainsFunc(addrs, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())

		return err == nil && prefix.Addr().Unmap() == ip
	})
}
