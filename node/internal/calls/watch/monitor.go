package watch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// A subscription waits for notifications, so it cannot distinguish an idle process from a partition. The monitor
// detects partitions with one request a second to each owner.

const (
	monitorInterval = time.Second
	probeTimeout    = 3 * time.Second
	probeRetry      = 250 * time.Millisecond
	maxUnleased     = time.Second
)

// The faults that make an answer stale.
var (
	errNoQuorum = fmt.Errorf("the last answer may be stale: this node has lost contact with the quorum: %w", segue.ErrDeadline)
	errNoOwner  = fmt.Errorf("the last answer may be stale: the owner is unreachable: %w", segue.ErrDeadline)
)

// CutOff reports whether an error means that this node has lost contact with the quorum.
func CutOff(err error) bool { return errors.Is(err, errNoQuorum) }

// UntilCutOff ends a sequence of [Results] once it has reported that this node is cut off from
// the quorum. A remote watcher is then better served by another node.
func UntilCutOff[T any](results iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for answer, err := range results {
			if !yield(answer, err) || CutOff(err) {
				return
			}
		}
	}
}

// A link holds the monitor's view of a subscription: the owner, and any fault in reaching it.
type link struct {
	mu        sync.Mutex // guards the fields below
	owner     segue.NodeID
	fault     error
	interrupt context.CancelFunc // from the latest call of current
}

// current returns the fault, and registers interrupt to be called when the fault or the owner changes.
func (l *link) current(interrupt context.CancelFunc) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.interrupt = interrupt

	return l.fault
}

func (l *link) set(owner segue.NodeID, fault error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	moved := owner != l.owner && !l.owner.IsZero() // a request to the former owner may hang
	if (moved || !errors.Is(fault, l.fault)) && l.interrupt != nil {
		l.interrupt()
	}

	l.owner, l.fault = owner, fault
}

// An ownerStatus is what the probes have found out about one owner.
type ownerStatus struct {
	owner            segue.NodeID
	probing, offline bool
}

// monitor keeps the faults of all subscriptions up to date until ctx is done.
func (ws *Service) monitor(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()

	tick := time.NewTicker(monitorInterval)
	defer tick.Stop()

	owners, results := map[segue.NodeID]ownerStatus{}, make(chan ownerStatus)

	for {
		select {
		case <-ctx.Done():
			return
		case status := <-results:
			owners[status.owner] = status

			continue
		case <-tick.C:
		}

		watched := ws.assess(owners)
		maps.DeleteFunc(owners, func(id segue.NodeID, s ownerStatus) bool { return !s.probing && watched[id] == segue.Address{} })

		for id, addr := range watched {
			if s := owners[id]; !s.probing {
				owners[id] = ownerStatus{owner: id, probing: true, offline: s.offline}

				probes.Go(func() {
					select {
					case results <- ownerStatus{owner: id, offline: !ws.probe(ctx, id, addr)}:
					case <-ctx.Done():
					}
				})
			}
		}
	}
}

// assess sets the fault of each subscription, and returns one watched process of each owner.
func (ws *Service) assess(owners map[segue.NodeID]ownerStatus) map[segue.NodeID]segue.Address {
	if ws.Lifecycle.Driver() == nil {
		return nil // no fault is needed: the queries themselves fail until the node has started
	}

	ws.subscriptions.mu.Lock()
	all := slices.Collect(maps.Values(ws.subscriptions.of))
	ws.subscriptions.mu.Unlock()

	watched := map[segue.NodeID]segue.Address{}
	unleased, wasLeased := ws.Cluster.Unleased()

	// A node that has left the cluster still serves its open requests. It needs no lease for that, but learns of no moves, so it polls.
	if !ws.Cluster.Guide().IsZero() {
		for _, w := range all {
			w.link.set(segue.NodeID{}, nil)
			wake.Signal(w.hurry)
		}

		return nil
	}

	for _, w := range all {
		owner := ws.routeOf(w.Request.Addr).Owner
		watched[owner] = w.Request.Addr

		switch {
		case wasLeased && unleased >= maxUnleased:
			w.link.set(owner, errNoQuorum)
		case owners[owner].offline:
			w.link.set(owner, errNoOwner)
		default:
			w.link.set(owner, nil)
		}
	}

	return watched
}

// probe reports whether, within [probeTimeout], an owner responds or ceases to own the process.
func (ws *Service) probe(ctx context.Context, owner segue.NodeID, addr segue.Address) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	for {
		route := ws.routeOf(addr)
		if route.Owner != owner {
			return true
		}

		if !route.Away && !owner.IsZero() {
			_, err := ws.versionOf(ctx, addr)
			if ctx.Err() == nil && (!router.Retryable(err) || errors.Is(err, segue.ErrNotOwner)) {
				return true
			}
		}

		if !clock.Pause(ctx, probeRetry) {
			return false
		}
	}
}

func (ws *Service) routeOf(addr segue.Address) cluster.Route {
	route, _ := ws.Cluster.Route(segue.ShardOf(addr, ws.Cluster.Shards()), addr)

	return route
}
