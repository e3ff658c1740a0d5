package watch

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Config holds the dependencies of a [Service].
type Config struct {
	Cluster     *cluster.Cluster
	Lifecycle   *lifecycle.State
	Peers       *peer.Client
	Router      *router.Router
	Memory      *memlimit.Governor
	CallTimeout time.Duration
}

// Service runs the query subscriptions of a node.
type Service struct {
	Config

	Changes       *Changes // set by Start, before Lifecycle.Driver returns a driver
	subscriptions subscriptions
	notifier      *notifier

	longPollsSent, longPollsServed atomic.Int32
}

// New returns a service without subscriptions.
func New(cfg Config) *Service {
	ws := &Service{Config: cfg}
	ws.subscriptions.of, ws.notifier = map[topic]*Subscription{}, newNotifier(ws.notify)

	return ws
}

// Start begins to track changes. It is called before Lifecycle.Driver returns a driver, so code that sees a driver
// may use Changes.
func (ws *Service) Start() { ws.Changes = newChanges(ws.Cluster.Shards(), ws.notifier.enqueue) }

// Run sends change notifications to peers and monitors the subscriptions until ctx ends.
func (ws *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	wg.Go(func() { ws.monitor(ctx) })
	ws.notifier.run(ctx)
}

// The bodies of [OpVersion] and [OpChanged]. They are part of the wire format.
type (
	// VersionRequest subscribes to the next change of a process.
	VersionRequest struct {
		Kind string `msgpack:"k"`
		Key  string `msgpack:"y"`
	}
	// VersionResponse has its current version.
	VersionResponse struct {
		Version uint64 `msgpack:"v"`
	}
	// ChangedRequest notifies a subscriber of changes.
	ChangedRequest struct {
		News []notice `msgpack:"n"`
	}
	// ChangedResponse acknowledges them.
	ChangedResponse struct{}
)

// versionOf asks the owner of a process for its version, which also subscribes this node to the next change.
func (ws *Service) versionOf(ctx context.Context, addr segue.Address) (uint64, error) {
	route := ws.routeOf(addr)
	if route.Owner == ws.Cluster.ID() {
		return ws.version(addr)
	}

	a, err := OpVersion.Ask(ctx, ws.Peers, route.Owner, &VersionRequest{Kind: addr.Kind, Key: addr.Key})
	if err != nil {
		return 0, err
	}

	return a.Version, nil
}

// OpVersion is answered by [Service.ServeVersion].
const OpVersion = peer.Op[VersionRequest, VersionResponse](peer.MethodVersion)

// ServeVersion returns the version of a process and subscribes the peer to its next change.
func (ws *Service) ServeVersion(_ context.Context, from segue.NodeID, b *VersionRequest) (*VersionResponse, error) {
	addr := segue.Address{Kind: b.Kind, Key: b.Key}
	if err := addr.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	ws.Changes.subscribe(addr, from, time.Now().Add(2*maxQueryInterval)) // before reading the version, so that no change is missed

	v, err := ws.version(addr)

	return &VersionResponse{Version: v}, err
}

// version returns the version of a local process.
func (ws *Service) version(addr segue.Address) (version uint64, err error) {
	ws.Lifecycle.Driver().InspectAt(segue.ShardOf(addr, ws.Cluster.Shards()), addr, func(r *handoff.Replica) {
		var ok bool
		version, ok = r.Version(addr)
		if !ok {
			err = fmt.Errorf("%s: %w", addr, segue.ErrNotOwner)
		}
	})

	return version, err
}

// notify sends change notices to a subscribed node.
func (ws *Service) notify(ctx context.Context, to segue.NodeID, list []notice) error {
	_, err := OpChanged.Ask(ctx, ws.Peers, to, &ChangedRequest{News: list})

	return err
}

// OpChanged is answered by [Service.ServeChanged].
const OpChanged = peer.Op[ChangedRequest, ChangedResponse](peer.MethodChanged)

// ServeChanged wakes the subscriptions of the processes that a peer reports as changed.
func (ws *Service) ServeChanged(_ context.Context, b *ChangedRequest) (*ChangedResponse, error) {
	for _, x := range b.News {
		ws.Changes.Changed(segue.Address{Kind: x.Kind, Key: x.Key}, x.Version)
	}

	return &ChangedResponse{}, nil
}
