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
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/logqueue"
	"github.com/segue-cluster/segue/internal/releasename"
	"github.com/segue-cluster/segue/internal/transport"
	"github.com/segue-cluster/segue/node/internal/admission"
	"github.com/segue-cluster/segue/node/internal/api"
	"github.com/segue-cluster/segue/node/internal/autorollout"
	"github.com/segue-cluster/segue/node/internal/backup"
	"github.com/segue-cluster/segue/node/internal/coldstart"
	"github.com/segue-cluster/segue/node/internal/dataplane"
	"github.com/segue-cluster/segue/node/internal/follow"
	"github.com/segue-cluster/segue/node/internal/gates"
	"github.com/segue-cluster/segue/node/internal/gateway"
	"github.com/segue-cluster/segue/node/internal/health"
	"github.com/segue-cluster/segue/node/internal/hooks"
	"github.com/segue-cluster/segue/node/internal/host"
	"github.com/segue-cluster/segue/node/internal/image"
	"github.com/segue-cluster/segue/node/internal/keyscan"
	"github.com/segue-cluster/segue/node/internal/lifecycle"
	"github.com/segue-cluster/segue/node/internal/memlimit"
	"github.com/segue-cluster/segue/node/internal/metrics"
	"github.com/segue-cluster/segue/node/internal/operator"
	"github.com/segue-cluster/segue/node/internal/outbox"
	"github.com/segue-cluster/segue/node/internal/peer"
	"github.com/segue-cluster/segue/node/internal/persist"
	"github.com/segue-cluster/segue/node/internal/preflight"
	"github.com/segue-cluster/segue/node/internal/presence"
	"github.com/segue-cluster/segue/node/internal/recall"
	"github.com/segue-cluster/segue/node/internal/repack"
	"github.com/segue-cluster/segue/node/internal/rewrite"
	"github.com/segue-cluster/segue/node/internal/router"
	"github.com/segue-cluster/segue/node/internal/shutdown"
	"github.com/segue-cluster/segue/node/internal/statescan"
	"github.com/segue-cluster/segue/node/internal/trial"
	"github.com/segue-cluster/segue/node/internal/turnstats"
	"github.com/segue-cluster/segue/node/internal/unpark"
	"github.com/segue-cluster/segue/node/internal/watch"
	"github.com/segue-cluster/segue/takeover"
)

// A Node is one instance of the application. It is a member of the cluster, hosts processes
// and routes calls. It is safe for concurrent use.
type Node struct {
	cfg  Config
	log  *slog.Logger
	name segue.NodeName

	logQueues []*logqueue.Queue // the queues between log and its output

	cluster   *cluster.Cluster
	host      *host.Host
	stats     *turnstats.Stats
	trials    *trial.Runner
	operator  *operator.Service
	checker   *statescan.Checker
	packer    *repack.Packer
	unpark    *unpark.Service
	messages  *outbox.Dispatcher
	retries   *outbox.Dispatcher // retries timers that may have crashed a node
	mux       peer.Mux
	memory    *memlimit.Guard
	admission *admission.Gate
	catalogs  *peer.Catalogs
	coldStart *coldstart.Guard // nil if the node has neither a store nor automatic rollouts

	// Most of these components are held by value, so that their method values can be passed to [cluster.New]
	// before [Node.assemble] initializes them.
	restorer  persist.Restorer
	storage   storage
	lifecycle lifecycle.State
	peers     peer.Client
	router    router.Router
	scanner   keyscan.Scanner
	recall    recall.Service
	rescuer   *recall.Rescuer
	outbox    outbox.Service
	surveyor  outbox.Surveyor
	probation *outbox.Probation
	watches   watch.Service
	feeds     follow.Service
	presence  presence.Service
	plane     dataplane.Plane
	drainer   shutdown.Drainer
	backups   backup.Service
	rewriter  rewrite.Service
	preflight preflight.Checker
	compat    preflight.Compatibility
	guard     *preflight.AnswersGuard
	gates     gates.Evaluator
	health    health.Checker
	monitor   health.Monitor
	gateway   gateway.Gateway
	api       api.Backend
	hooks     hooks.Service
	rollouts  *autorollout.Driver // nil without Config.AutoRollout

	http        listeners
	connLimiter *httpapi.Lobby    // limits the connections of the gateway and of the server passed to Serve
	sockets     *takeover.Sockets // nil without Config.Takeover
	onlyOlder   bool              // the only seed is the node whose listeners this one inherited by takeover
	metrics     *metrics.Metrics

	spareFiles spareFiles // used by the goroutine of Run only

	ran        atomic.Bool             // Run or Close was called
	released   atomic.Bool             // the first call of Run or Close has returned
	closing    chan struct{}           // closed when the HTTP ports are about to close
	stop       context.CancelCauseFunc // ends Run without a drain; set by Run
	leave      context.CancelFunc      // begins the drain, like canceling Run's context; set by Run
	stopMu     sync.Mutex              // guards stop and leave
	background sync.WaitGroup
}

// New validates cfg, opens the data directory and binds the ports. It starts
// nothing; call [Node.Run], or else [Node.Close].
func New(cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("node: config: %w", err)
	}

	cfg = cfg.withDefaults()
	cfg.Release = releasename.Join(cfg.Release, cfg.ConfigRevision)
	isolate(&cfg)

	if err := resolveAdvertise(&cfg); err != nil {
		return nil, fmt.Errorf("node: config: %w", err)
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

	n.host = host.New(definitions(cfg.Kinds), registry, cfg.Clock, n.log)
	n.memory = newMemoryGuard(&n.cfg)
	n.plugIn()
	n.planPassivation()

	for _, step := range [...]func() error{n.inherit, n.listen, n.open} {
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

// open creates the control plane, assembles the components and opens the storage.
func (n *Node) open() error {
	if err := n.resolveClusterName(); err != nil {
		return err
	}

	keys, files, err := n.cfg.cookieKeys()
	if err != nil {
		return fmt.Errorf("cookie: %w", err)
	}

	n.catalogs = peer.NewCatalogs(n.catalog())

	n.cluster, err = cluster.New(cluster.Config{
		Name: n.name, Keys: keys[0], Accept: keys[1:], Cookies: files, Bind: n.cfg.Bind, Data: n.cfg.Data, Advertise: n.cfg.Advertise,
		AdvertiseDataPort: n.cfg.AdvertiseDataPort, SharedDir: n.sharedDir(),
		Addrs: ownership.Addrs{Admin: addrOf(n.http.admin), Gateway: addrOf(n.http.gateway), Ops: addrOf(n.http.ops)},
		Join:  n.cfg.Join, Expect: n.cfg.Expect, Voters: n.cfg.Voters, Shards: n.cfg.Shards, DataDir: n.cfg.DataDir, Keeper: len(n.host.Kinds) == 0,
		FenceAfter: n.cfg.FenceAfter, NoEarlyFence: !n.cfg.FenceEarly,
		BalanceAfter: n.cfg.BalanceAfter, Applied: n.plane.Applied, Leased: n.lifecycle.Leased, Counts: n.lifecycle.Counts, Mirrored: n.plane.Mirrored,
		Kept: n.offer, Storage: n.storage.policy.Storage, Checkpointed: n.restorer.Latest, FirstGeneration: n.firstGeneration(),
		Introduce: n.introducePolicy(map[string][]byte{
			peer.ExtManifests: n.host.Manifest(), peer.ExtCatalog: n.catalogs.Encode(), image.ExtLargeState: {}, image.ExtPatches: {},
			image.ExtMajors: {},
		}),
		Introduced: func(id segue.NodeID, entries map[string][]byte) {
			n.storage.peers.Introduced(id, entries)
			n.host.Images.Introduced(id, entries)
			n.host.Images.Met(entries[peer.ExtManifests])
			n.peers.Introduced(id, entries)
			n.catalogs.Introduced(id, entries)
		},
		OnFatal: n.fatal, Asked: n.servePeer, Judgement: n.gates.Judgement,
		IgnoreSilentSeeds: n.cfg.IgnoreSilentSeeds, IgnoreForeignSeeds: n.cfg.IgnoreForeignSeeds,
		Clock: n.cfg.Clock, Profile: n.profile, Network: n.cfg.Network, Logger: n.log,
	})
	if err != nil {
		return err
	}

	dir, err := checkpoint.Open(n.cfg.DataDir, n.cluster.ID(), n.log)
	if err == nil {
		dir.Guard(n.cluster.GuardDataDir)
	}

	n.assemble(dir)

	err = errors.Join(
		err,
		n.guardSiblings(),
		n.openStorage(),
		n.cluster.Handle(transport.RPC, n.serveRPC),
		n.cluster.Handle(transport.Handoff, n.lifecycle.ServeHandoff),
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
