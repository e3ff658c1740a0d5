package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// readyEvery is how often a starting node checks whether it is ready.
const readyEvery = 50 * time.Millisecond

// canaryReadyTimeout is how long a newer node may take to become ready with Config.AutoRollout, where it must
// first pass a rollout.
const canaryReadyTimeout = time.Hour

// errOlderEnded stops a node whose only seed, the older node on this machine, exited before it could join. When
// restarted, the node finds no older one and forms a new cluster.
var errOlderEnded = errors.New("the node being taken over exited before this node joined; restart this node")

// inherit obtains the sockets of an older node on this machine, and adds that node as a seed. The older node keeps
// its gossip and data ports until it exits, and so does a node of a failed release. This node binds free ports if its
// own would conflict.
func (n *Node) inherit() error {
	if n.cfg.Takeover == "" {
		return nil
	}

	cfg := takeover.Config{
		Path: n.cfg.Takeover, Logger: n.log, Note: n.localSeed,
	}

	if n.cfg.AutoRollout {
		cfg.ReadyTimeout = canaryReadyTimeout
	}

	var err error
	n.sockets, err = takeover.New(context.Background(), cfg) //nolint:forbidigo // takeover.New applies its own timeout
	if err != nil {
		return err
	}

	older := n.sockets.Note()
	if older == "" {
		return nil
	}

	_, port, _ := net.SplitHostPort(older) // on failure, the empty port conflicts with nothing
	if host, own, err := net.SplitHostPort(n.cfg.Bind); err == nil && (own == port || inUse(n.cfg.Bind)) {
		advertised, mapped := splitAdvertise(n.cfg.Advertise)
		if (mapped != "" && mapped != own) || n.cfg.AdvertiseDataPort != 0 {
			return fmt.Errorf("takeover: another node has port %s, and the advertised ports would lead to it; "+
				"give this node its own --bind and --advertise", own)
		}

		n.cfg.Bind = net.JoinHostPort(host, "0")
		n.cfg.Data = net.JoinHostPort(host, "0")
		n.cfg.Advertise = advertised
	}

	n.onlyOlder = len(n.cfg.Join) == 0
	if !slices.Contains(n.cfg.Join, older) {
		n.cfg.Join = append(slices.Clone(n.cfg.Join), older)
	}

	n.cfg.Expect, n.cfg.FormAgain = 0, 0

	return nil
}

// inUse reports whether another program listens on a TCP address.
func inUse(addr string) bool {
	ln, err := net.Listen("tcp", addr) //nolint:noctx // New has no context, and the listener is closed at once
	if err == nil {
		_ = ln.Close()
	}

	return errors.Is(err, syscall.EADDRINUSE)
}

// splitAdvertise splits Config.Advertise. The port is "" if the bound one applies.
func splitAdvertise(addr string) (hostname, port string) {
	hostname, port, err := net.SplitHostPort(addr)
	if err != nil {
		return strings.Trim(addr, "[]"), ""
	}

	return hostname, strings.TrimLeft(port, "0")
}

// localSeed returns the address at which a newer node on this machine joins this one. It prefers the advertised
// address to loopback: if the newer node binds a wildcard address, it advertises the address from which it reaches
// its seed, and other machines could not reach it at a loopback address.
func (n *Node) localSeed() string {
	if addr := n.cluster.AdvertisedAddr(); addr != "" && n.cfg.Advertise == "" {
		return addr
	}

	return reachable(n.cluster.GossipAddr())
}

// sharedDir returns the directory of the takeover socket, which all nodes on this machine see.
func (n *Node) sharedDir() string {
	if n.cfg.Takeover == "" {
		return ""
	}

	return filepath.Dir(n.cfg.Takeover)
}

// reachable returns the address under which this machine reaches a port that it
// has bound.
func reachable(bound string) string {
	addr, err := netip.ParseAddrPort(bound)
	if err != nil || !addr.Addr().IsUnspecified() {
		return bound
	}

	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), addr.Port()).String()
}

// Listen binds an address, host:port or unix:///path, for one of the application's servers. If
// Config.Takeover is set, the socket is inherited from the older node and passed on to a newer
// one, like the node's own HTTP ports, and yields no connections until this node can serve.
// Call it before Run.
func (n *Node) Listen(ctx context.Context, addr string) (net.Listener, error) {
	addr = n.developmentAddr(ctx, addr)

	switch {
	case n.sockets != nil:
	case n.cfg.Network != nil:
		return n.cfg.Network.Listen(addr)
	default:
		return httpapi.Listen(ctx, addr)
	}

	network := "tcp"

	path, unix := strings.CutPrefix(addr, unixPrefix)
	if unix {
		network = "unix"
	}

	return n.sockets.Listen(ctx, network, path)
}

// takeOver takes the HTTP ports from the older node as soon as this node can serve, and later passes them to a
// newer node. While the newer node runs, this node stays ready to take them back.
func (n *Node) takeOver(ctx context.Context) error {
	err := n.awaitServing(ctx)

	if ctx.Err() == nil && n.onlyOlder && !n.sockets.Older() && !n.cluster.Joined() {
		return errOlderEnded
	}

	for err == nil && ctx.Err() == nil {
		err = n.sockets.Run(ctx)
	}

	if err != nil {
		n.log.ErrorContext(ctx, "listener takeover failed; draining", "err", err)

		// The node may own shards by now, so it must not end before it has handed them off.
		n.stopMu.Lock()
		leave := n.leave
		n.stopMu.Unlock()

		leave()
		<-n.closing
	}

	return err
}

// awaitServing waits until this node can serve, or the older node has exited. Only then can a newer node take over from this one. A
// node that has failed its checks, or cannot join the older one's version of Segue, lets other nodes go first, so that it blocks no fix.
func (n *Node) awaitServing(ctx context.Context) error {
	for failed := false; n.sockets.Older(); {
		var profile ownership.Profile

		n.core.Readiness.Describe(&profile)

		// A release that an operator allows after its failure may have been overtaken by its fix.
		unfit := ((profile.Rejected != "" || profile.Incompatible != "") && !n.serves()) || (failed && n.release.Approval.Overtaken())
		failed = failed || unfit

		switch {
		case unfit, errors.Is(n.cluster.Waiting(), cluster.ErrOlderVersion):
			if err := n.sockets.StandAside(ctx); err != nil && ctx.Err() == nil {
				return err
			}
		case n.serves():
			return nil
		}

		if !clock.Pause(ctx, readyEvery) {
			break
		}
	}

	return nil
}

// closeSockets closes the takeover sockets, if there are any.
func (n *Node) closeSockets() {
	if n.sockets != nil {
		_ = n.sockets.Close()
	}
}

// serves reports whether requests may be sent to this node.
func (n *Node) serves() bool {
	return !slices.ContainsFunc(n.operate.Health.Ready(), func(c httpapi.Check) bool { return c.Err != nil })
}

// leaving reports whether clients should reconnect, because this node is draining or a newer node has its ports.
func (n *Node) leaving() bool {
	return n.core.Lifecycle.Draining.Load() || (n.sockets != nil && n.sockets.Replaced())
}
