package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/logqueue"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/node/internal/calls"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/datadir"
	"github.com/segue-cluster/segue/node/internal/operate"
	"github.com/segue-cluster/segue/node/internal/process"
	"github.com/segue-cluster/segue/node/internal/release"
	"github.com/segue-cluster/segue/node/internal/storage"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// A Node is one instance of the application. It is a member of the cluster, hosts processes
// and routes calls. It is safe for concurrent use.
type Node struct {
	// The subsystems, from the lowest up; see ARCHITECTURE.md.
	core    *core.Subsystem
	process *process.Subsystem
	storage *storage.Subsystem
	calls   *calls.Subsystem
	release *release.Subsystem
	operate *operate.Subsystem

	cluster *cluster.Cluster
	dir     *datadir.Dir // nil unless the node has found its data directory by itself

	cfg  Config
	log  *slog.Logger
	name segue.NodeName

	claim builds.Claim // zero if the name alone makes the release

	logQueues []*logqueue.Queue // the queues between log and its output

	http        listeners
	connLimiter *httpapi.Lobby    // limits the connections of the gateway and of the server passed to Serve
	sockets     *takeover.Sockets // nil without Config.Takeover
	onlyOlder   bool              // the only seed is the node whose listeners this one inherited by takeover

	spareFiles spareFiles // used by the goroutine of Run only

	ran        atomic.Bool             // Run or Close was called
	released   atomic.Bool             // the first call of Run or Close has returned
	failing    atomic.Bool             // a fatal error is ending the node
	closing    chan struct{}           // closed when the HTTP ports are about to close
	stop       context.CancelCauseFunc // ends Run without a drain; set by Run
	leave      context.CancelFunc      // begins the drain, like canceling Run's context; set by Run
	stopMu     sync.Mutex              // guards stop and leave
	background sync.WaitGroup
}

// New validates cfg, opens the data directory and binds the ports. It starts
// nothing; call [Node.Run], or else [Node.Close].
//
// Unless the program has a memory limit or sets [Config].Memory, New sets the runtime's limit to 90% of the container's.
func New(cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("node: config: %w", err)
	}

	cfg = cfg.withDefaults()
	cfg.Release = releasename.Join(cfg.Release, cfg.ConfigRevision)
	isolate(&cfg)
	cfg.Kinds = cfg.mirroredKinds()

	if err := resolveAdvertise(&cfg); err != nil {
		return nil, fmt.Errorf("node: config: %w", err)
	}

	if cfg.Memory == nil {
		if err := memlimit.DeriveSoftLimit(); err != nil {
			return nil, fmt.Errorf("node: %w", err)
		}
	}

	logQueues := queueLog(&cfg)
	n := &Node{cfg: cfg, log: cfg.Logger, logQueues: logQueues, closing: make(chan struct{})}
	n.name = segue.NodeName{App: cfg.App, Release: cfg.Release, Host: hostPart(&cfg)}
	n.connLimiter = httpapi.NewLobby(httpapi.OpenFiles(), n.log)

	for _, step := range [...]func() error{n.findDataDir, n.nameRelease, n.inherit, n.listen, n.open} {
		if err := step(); err != nil {
			n.http.close()
			n.closeSockets()
			n.releaseDataDir(false)

			return nil, fmt.Errorf("node: %w", err)
		}
	}

	n.logVolatility()

	return n, nil
}

// hostPart is the part of the node's name after the @.
func hostPart(cfg *Config) string {
	hostname, port, err := net.SplitHostPort(cfg.Bind)

	switch {
	case cfg.Name != "":
		return cfg.Name
	case err != nil:
		return cfg.Bind
	case cfg.Advertise != "":
		advertised, mapped := splitAdvertise(cfg.Advertise)
		hostname, port = advertised, cmp.Or(mapped, port)
	case everywhere(hostname):
		if machine, err := os.Hostname(); err == nil {
			hostname = machine
		}
	}

	return net.JoinHostPort(hostname, port)
}

// everywhere reports whether the host of an address to bind is the wildcard.
func everywhere(hostname string) bool {
	ip, err := netip.ParseAddr(hostname)

	return hostname == "" || (err == nil && ip.IsUnspecified())
}

// Name returns the name of the node.
func (n *Node) Name() segue.NodeName { return n.name }

// Addr returns the bound gossip address, which other nodes use to join.
func (n *Node) Addr() string { return n.cluster.GossipAddr() }

// Addrs are the addresses that a node has bound. Those that are not configured are empty.
type Addrs struct {
	Gossip, Data, Ops, Gateway, Admin string
}

// Addrs returns the bound addresses.
func (n *Node) Addrs() Addrs {
	return Addrs{
		Gossip: n.cluster.GossipAddr(), Data: n.cluster.DataAddr(),
		Ops: addrOf(n.http.ops), Gateway: addrOf(n.http.gateway), Admin: addrOf(n.http.admin),
	}
}

func addrOf(ln net.Listener) string {
	if ln == nil {
		return ""
	}

	if ln.Addr().Network() == "unix" {
		return "unix://" + ln.Addr().String()
	}

	return ln.Addr().String()
}
