package node

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/internal/text/input"
)

// Settings of a node under "segue dev".
const (
	devCluster      = "segue-dev"
	devAdmin        = "127.0.0.1:7950"
	devGateway      = "127.0.0.1:7980"
	devHTTP         = "127.0.0.1:8080" // replaces port 80, the default of [Node.Serve], which needs privileges
	devFreePort     = "127.0.0.1:0"
	devShards       = 16
	devDrainTimeout = 20 * time.Second
)

// inDevelopment returns c, or under "segue dev" a configuration that is detached from every cluster, store and
// hook that the program has configured. "segue dev" converts state to edited types by field name, which may drop
// data, so that state must never leave the machine.
func (c Config) inDevelopment() Config {
	mode := devmode.Current()
	if mode == nil {
		return c
	}

	// Admin tokens that no command-line flag has set are meant for the real cluster, not for the development one.
	if !c.adminTokenFlag {
		c.AdminToken, c.AdminReadToken = "", ""
	}

	return Config{
		App: c.App, Release: mode.Release, Cluster: devCluster, Name: mode.Name, Kinds: c.Kinds,
		Bind: devFreePort, Data: devFreePort, Voters: 1, Shards: devShards,
		Admin: onLoopback(cmp.Or(c.Admin, devAdmin)), Gateway: onLoopback(cmp.Or(c.Gateway, devGateway)), Ops: onLoopback(c.Ops),
		AdminToken: c.AdminToken, AdminReadToken: c.AdminReadToken, adminTokenFlag: c.adminTokenFlag,
		GatewayToken: c.GatewayToken, GatewayKindTokens: c.GatewayKindTokens,
		GatewayMaxBody: c.GatewayMaxBody, GatewayOrigins: c.GatewayOrigins,
		Takeover: mode.Takeover, NotifySocket: mode.Notify, CookieFile: mode.Cookie,
		Volatile: true, DataDir: mode.DataDir, Checkpoint: true, Durability: cmp.Or(c.Durability, DurabilitySync),
		AsyncBound: c.AsyncBound, PassivateAfter: c.PassivateAfter, CallTimeout: c.CallTimeout, DrainTimeout: devDrainTimeout,
		PackIdle: c.PackIdle, NoCPUAdmission: c.NoCPUAdmission,
		WallClock: c.WallClock,
		Clock:     c.Clock, Memory: c.Memory, Logger: c.Logger, loadedLog: c.loadedLog, Trace: c.Trace, Tracer: c.Tracer,
	}
}

// onLoopback replaces the host of a TCP address, unless it is a loopback address.
func onLoopback(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || strings.HasPrefix(addr, unixPrefix) {
		return addr
	}

	if ip, err := netip.ParseAddr(host); err == nil && ip.IsLoopback() {
		return addr
	}

	return net.JoinHostPort("127.0.0.1", port)
}

// developmentAddr returns addr. Under "segue dev" it returns a loopback address instead, and reports that address
// to the CLI.
func (n *Node) developmentAddr(ctx context.Context, addr string) string {
	if devmode.Current() == nil {
		return addr
	}

	if addr == ":http" {
		addr = devHTTP
	}

	addr = onLoopback(addr)
	n.sendNotify(ctx, devmode.NotifyListen+"="+addr)

	return addr
}

// beginDevelopment saves the schemas of a node under "segue dev", and reports its addresses.
func (n *Node) beginDevelopment(ctx context.Context) error {
	mode := devmode.Current()
	if mode == nil {
		return nil
	}

	n.sendNotify(ctx, devmode.NotifyToken+"="+input.FirstToken(n.cfg.AdminToken),
		devmode.NotifyAdmin+"="+addrOf(n.http.admin), devmode.NotifyGateway+"="+addrOf(n.http.gateway))

	return mode.Save()
}
