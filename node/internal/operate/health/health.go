package health

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/remedy"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/release/approval"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// Checker answers the liveness, startup and readiness probes.
type Checker struct {
	Cluster   *cluster.Cluster
	Kinds     map[string]*kind.Kind // by name, without aliases
	Memory    *memlimit.Governor
	Lifecycle *lifecycle.State
	Storage   *durable.Writer // nil without durability
	Fitness   *durable.Fitness
	Approval  *approval.Guard
	Terms     remedy.Terms

	admitted, refused atomic.Bool               // whether Admitted has found the node ready, and has failed
	sought            atomic.Pointer[time.Time] // when Admitted last passed because the node sought its quorum
}

var _ httpapi.Health = (*Checker)(nil)

var (
	errDraining = errors.New("draining: send requests elsewhere")
	errNoShards = errors.New("the cluster has not placed its shards yet")
	errNoLease  = errors.New("this node has not acquired a lease yet")
	errKeeper   = errors.New("this node hosts no processes")
)

// Live implements [httpapi.Health]. It never depends on other nodes.
func (h *Checker) Live() []httpapi.Check { return []httpapi.Check{{Name: "process"}} }

// Started implements [httpapi.Health].
func (h *Checker) Started() []httpapi.Check {
	return []httpapi.Check{{Name: "joined", Err: h.Joined()}}
}

// Ready implements [httpapi.Health].
func (h *Checker) Ready() []httpapi.Check {
	return h.withStorage((*durable.Writer).Ready, []httpapi.Check{
		{Name: "joined", Err: cmp.Or(h.Joined(), h.Cluster.Yielding())},
		{Name: "placed", Err: h.placed()},
		h.compatible(),
		{Name: "leased", Err: h.leased()},
		{Name: "staying", Err: h.takesClients()},
	})
}

// FitForTrial returns the first failed readiness check other than "compatible", or nil. A release on trial may still fail that check.
func (h *Checker) FitForTrial() error {
	for _, c := range h.Ready() {
		if c.Err != nil && c.Name != "compatible" {
			return c.Err
		}
	}

	return nil
}

// ReadyForHandoff implements [httpapi.Health].
func (h *Checker) ReadyForHandoff() []httpapi.Check {
	var err error
	if len(h.Kinds) == 0 {
		err = errKeeper
	}

	return h.withStorage((*durable.Writer).Health, []httpapi.Check{
		{Name: "joined", Err: h.Joined()},
		{Name: "hosting", Err: err},
		h.compatible(),
		{Name: "memory", Err: h.Memory.Headroom()},
		{Name: "leased", Err: h.leased()},
		{Name: "staying", Err: h.staying()},
	})
}

func (h *Checker) compatible() httpapi.Check {
	err := cmp.Or(h.Fitness.Missing, h.Approval.Err()) // "segue wait" takes a failure of this check as final

	return httpapi.Check{Name: "compatible", Err: err, Pending: errors.As(err, new(readiness.PendingError))}
}

func (h *Checker) withStorage(check func(*durable.Writer) error, checks []httpapi.Check) []httpapi.Check {
	err := h.Fitness.Err()
	if h.Storage != nil {
		err = cmp.Or(err, h.Storage.Ready(), check(h.Storage))
	} else if err == nil {
		return checks
	}

	return append(checks, httpapi.Check{Name: "storage", Err: err})
}

// Joined returns nil once the node follows the cluster's log.
func (h *Checker) Joined() error {
	select {
	case <-h.Lifecycle.Started:
		return nil
	default:
		return h.Lifecycle.NotReady()
	}
}

// placed fails until some shard has an owner. A keeper always passes, so that it can be ready before any host.
func (h *Checker) placed() error {
	if len(h.Kinds) == 0 {
		return nil
	}

	err := errNoShards

	h.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Shards {
			if !t.Shards[i].Owner.IsZero() {
				err = nil

				return
			}
		}
	})

	return err
}

// maxUnleased is how long a node stays ready without a lease, so that a slow election does not remove all nodes
// from a load balancer.
const maxUnleased = 3 * time.Second

// leased fails if the node is cut off from the leader, since calls through it would only wait.
func (h *Checker) leased() error {
	since, had := h.Cluster.Unleased()

	switch {
	case !had:
		return errNoLease
	case since >= maxUnleased && since < h.Cluster.DiskAllowance():
		return fmt.Errorf("no lease for %v: %s", since.Round(time.Second), remedy.SlowDisks)
	case since >= maxUnleased:
		return fmt.Errorf("no lease for %v: this node cannot reach the leader, or the cluster has none; see segue members%s",
			since.Round(time.Second), h.Terms.NoLeader())
	}

	return nil
}

// takesClients fails for a draining node, unless it is waiting for a successor or a verdict as one of the last hosts.
func (h *Checker) takesClients() error {
	if h.Lifecycle.LastHost.Load() || h.Lifecycle.Reference.Load() {
		return nil
	}

	return h.staying()
}

func (h *Checker) staying() error {
	if h.Lifecycle.Draining.Load() {
		return errDraining
	}

	return nil
}
