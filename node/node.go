package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/text/logqueue"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/takeover"
)

// A Node is one instance of the application. It is a member of the cluster, hosts processes
// and routes calls. It is safe for concurrent use.
type Node struct {
	components

	cfg  Config
	log  *slog.Logger
	name segue.NodeName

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
	cfg.Checkpoint = cfg.Checkpoint && cfg.DataDir != "" // --production needs no directory beside a shared store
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
	n.storage.policy = cfg.policy()
	n.connLimiter = httpapi.NewLobby(httpapi.OpenFiles(), n.log)

	registry, err := cfg.registry()
	if err != nil {
		return nil, err
	}

	n.time = clustertime.New(cfg.WallClock, cfg.Clock)
	n.kinds = kind.NewSet(definitions(cfg.Kinds))
	n.registry = registry
	n.memory = newGovernor(&n.cfg)
	n.planPassivation()

	for _, step := range [...]func() error{n.inherit, n.listen, n.openCluster, n.open} {
		if err := step(); err != nil {
			n.http.close()
			n.closeSockets()
			n.storage.close()

			return nil, fmt.Errorf("node: %w", err)
		}
	}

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

// openCluster creates the control plane.
func (n *Node) openCluster() error {
	if err := n.resolveClusterName(); err != nil {
		return err
	}

	keys, files, err := n.cfg.cookieKeys()
	if err != nil {
		return fmt.Errorf("cookie: %w", err)
	}

	manifests, err := wire.Marshal(n.registry.Manifests())
	if err != nil {
		return fmt.Errorf("encode the schemas: %w", err)
	}

	catalog := n.catalog()
	introduction := n.introducePolicy(map[string][]byte{
		peer.ExtManifests:   manifests,
		peer.ExtCatalog:     catalog.Encode(),
		image.ExtLargeState: {},
		image.ExtPatches:    {},
		image.ExtMajors:     {},
	})

	n.cluster, err = cluster.New(n.withCallbacks(cluster.Config{
		Name:               n.name,
		Keys:               keys[0],
		Accept:             keys[1:],
		Cookies:            files,
		Bind:               n.cfg.Bind,
		Data:               n.cfg.Data,
		Advertise:          n.cfg.Advertise,
		AdvertiseDataPort:  n.cfg.AdvertiseDataPort,
		SharedDir:          n.sharedDir(),
		Addrs:              ownership.Addrs{Admin: addrOf(n.http.admin), Gateway: addrOf(n.http.gateway), Ops: addrOf(n.http.ops)},
		Join:               n.cfg.Join,
		Expect:             cmp.Or(n.cfg.Expect, n.cfg.FormAgain),
		JoinListsAll:       n.cfg.FormAgain > 0,
		Terms:              n.cfg.terms(),
		Voters:             n.cfg.Voters,
		Shards:             n.cfg.Shards,
		DataDir:            n.cfg.DataDir,
		Keeper:             len(n.kinds.Kinds) == 0,
		FailoverAfter:      n.cfg.FailoverAfter,
		FenceAfter:         n.cfg.FenceAfter,
		NoEarlyFence:       !n.cfg.FenceEarly,
		BalanceAfter:       n.cfg.BalanceAfter,
		Storage:            n.storage.policy.Storage,
		FirstGeneration:    n.firstGeneration(),
		Introduce:          introduction,
		IgnoreSilentSeeds:  n.cfg.IgnoreSilentSeeds,
		IgnoreForeignSeeds: n.cfg.IgnoreForeignSeeds,
		Clock:              n.cfg.Clock,
		Time:               n.time,
		Network:            n.cfg.Network,
		Logger:             n.log,
		Protocols:          []string{transport.HTTP},
	}))

	return err
}

// open opens the checkpoints and the store, and assembles the components. It closes the cluster if it fails.
func (n *Node) open() error {
	dir, err := checkpoint.Open(n.cfg.DataDir, n.cluster.ID(), n.log)
	if err == nil {
		dir.Guard(n.cluster.GuardDataDir)
	}

	err = errors.Join(err, n.guardSiblings()) // before openStore creates a file that would count as state
	target, storeErr := n.openStore()

	n.assemble(dir, target)

	err = errors.Join(
		err,
		n.retainer.Open(),
		storeErr,
		n.storage.check(),
		n.cluster.Handle(transport.RPC, n.serveRPC),
		n.cluster.Handle(transport.Handoff, n.lifecycle.ServeHandoff),
		n.cluster.Handle(transport.HTTP, n.passed.Serve),
	)
	if err != nil {
		return errors.Join(err, n.cluster.Close())
	}

	return nil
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
