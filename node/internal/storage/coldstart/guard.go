package coldstart

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

const (
	pollInterval  = 100 * time.Millisecond
	retryInterval = time.Second
)

// Config holds the dependencies of a [Guard].
type Config struct {
	Release   string
	Cluster   *cluster.Cluster
	Manifest  []byte                // the encoded schemas of this build
	Kinds     map[string]*kind.Kind // by name, without aliases
	Images    *image.Codec
	Lifecycle *lifecycle.State
	Readiness *readiness.Latch
	Store     *durable.Writer // nil without durability
	Log       *slog.Logger
}

// A Guard keeps a node from loading the stored state of another build until the node has been checked, and records
// which build is in service. A build is a release name with a digest of its schemas.
type Guard struct {
	Config

	own      notes.BuildID
	previous atomic.Pointer[notes.BuildID] // the build that last served the state, once it is identified
	lifted   chan struct{}
	lift     func() // closes lifted, once
}

// New returns a guard that is not lifted yet.
func New(cfg Config) *Guard {
	g := &Guard{Config: cfg}
	digest := sha256.Sum256(g.Manifest)
	g.own = notes.NewBuildID([8]byte(digest[:8]), g.Release)
	g.lifted = make(chan struct{})
	g.lift = sync.OnceFunc(func() { close(g.lifted) })

	return g
}

// Lifted is closed once the node may load processes from its store.
func (g *Guard) Lifted() <-chan struct{} { return g.lifted }

func (g *Guard) holds() bool {
	select {
	case <-g.lifted:
		return false
	default:
		return true
	}
}

// Identify returns the release that last served the state, or else this one. It lifts the guard unless another build served the
// state, no rollout is active, and no running release can hand the state over.
func (g *Guard) Identify(ctx context.Context) (release string, _ error) {
	if known := g.previous.Load(); known != nil {
		return known.Release(), nil
	}

	var rolling bool

	g.Cluster.Table(func(t *ownership.Table) { _, rolling = t.Active() })

	previous := notes.Build.Current(g.Cluster).Value
	if previous == "" && !rolling && !g.attended("") && g.Store != nil {
		stored, err := g.Store.Build(ctx)
		if err != nil {
			return "", err
		}

		previous = notes.BuildID(stored)
	}

	previous = cmp.Or(previous, g.own)

	if previous == g.own || rolling || g.attended(previous) {
		g.lift()
	} else {
		g.Log.InfoContext(ctx, "the stored state was last served by another build", "release", previous.Release())
	}

	g.previous.Store(&previous)

	return previous.Release(), nil
}

// Inherited returns the verdicts with which a new cluster begins: the release of [Guard.Identify], and those that the store lists as
// rejected.
func (g *Guard) Inherited(ctx context.Context) (approved string, rejected []string, err error) {
	approved, err = g.Identify(ctx)
	if err == nil && g.Store != nil {
		rejected, err = g.Store.Rejected(ctx)
	}

	return approved, rejected, err
}

// Check returns why this release cannot read the stored state of another build, "" if it can.
func (g *Guard) Check(ctx context.Context) (reason string, err error) {
	if _, err := g.Identify(ctx); err != nil || !g.holds() || g.Store == nil {
		return "", err
	}

	return g.sample(ctx)
}

// attended reports whether another release is running that can be compared with, and hand over to,
// this one: the previous release, or one that serves shards.
func (g *Guard) attended(previous notes.BuildID) bool {
	var source string

	g.Cluster.Table(func(t *ownership.Table) { source = rights.Read(t).Source(g.Release) })

	profiles := g.Cluster.Restricted()

	return slices.ContainsFunc(g.Cluster.Members(), func(m membership.Member) bool {
		running := m.Hosting && !m.Fenced && (m.Gossip == gossip.StatusAlive || m.Gossip == gossip.StatusLeaving)

		serves := m.Release == source && !profiles[m.Node].Unproven()

		return running && m.Release != g.Release && (m.Release == previous.Release() || serves)
	})
}

// Run lifts the guard when it is no longer needed. It then records this build whenever its release
// comes to own all shards, until ctx is done.
func (g *Guard) Run(ctx context.Context) {
	if g.Lifecycle.Wait(ctx) != nil {
		return
	}

	for g.Readiness.Err() != nil {
		if p := g.previous.Load(); p != nil && g.holds() && (g.rollsOut() || g.onlyHolds() || g.attended(*p)) {
			g.lift()
		}

		if !clock.Pause(ctx, pollInterval) {
			return
		}
	}

	g.lift()

	var recorded, due *service

	changed := func(t *ownership.Table) bool {
		due = g.serviceIn(t)
		if due == nil {
			recorded = nil
		}

		return due != nil && (recorded == nil || !slices.Equal(due.rejected, recorded.rejected) || due.builds.Newer(recorded.builds))
	}

	for g.Cluster.Until(ctx, changed) == nil && ctx.Err() == nil {
		if err := g.record(ctx, due); err != nil {
			g.Log.DebugContext(ctx, "failed to record the build in service; will retry", "err", err)
			clock.Pause(ctx, retryInterval)
		} else {
			recorded = due
		}
	}
}

// rollsOut reports whether a rollout has started, which implies that any before_move hook has succeeded. It must go to this release,
// or need the state that this node only holds.
func (g *Guard) rollsOut() (started bool) {
	g.Cluster.Table(func(t *ownership.Table) {
		ro, active := t.Active()
		started = active && !ro.Back() && !ro.Unstarted && (ro.To == g.Release || rights.Holders(t)[g.Cluster.ID()])
	})

	return started
}

// onlyHolds reports whether the node has passed its checks, and would not decode what it loads. The backup before its rollout needs that.
func (g *Guard) onlyHolds() (holds bool) {
	g.Cluster.Table(func(t *ownership.Table) { holds = rights.Holders(t)[g.Cluster.ID()] })

	return holds && g.Readiness.Held()
}

// A service is what the store must know while this release is in service.
type service struct {
	rejected []string
	builds   notes.Note[[]notes.Built]
}

// serviceIn returns nil unless this release is approved and owns all shards.
func (g *Guard) serviceIn(t *ownership.Table) *service {
	if _, rolling := t.Active(); rolling || slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
		return t.Members[s.Owner].Release != g.Release
	}) {
		return nil
	}

	record := rights.Read(t)
	if record.Recorded(g.Release).Standing != admin.Approved {
		return nil
	}

	return &service{record.Barred(), notes.Builds.Read(t)}
}

// record writes this build to the store and to the note, and the rest of the service to the store.
func (g *Guard) record(ctx context.Context, s *service) error {
	if g.Store != nil {
		err := errors.Join(g.Store.SetBuilds(ctx, s.builds.Value), g.Store.SetRejected(ctx, s.rejected),
			g.Store.SetBuild(ctx, string(g.own)))
		if err != nil {
			return fmt.Errorf("store: %w", err)
		}
	}

	return notes.Build.Set(ctx, g.Cluster, g.own)
}
