package preflight

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/base/throttle"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/major"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/release/order"
	"github.com/segue-cluster/segue/node/internal/release/replay"
)

// Config holds the dependencies of a [Checker].
type Config struct {
	Cluster   *cluster.Cluster
	Host      *host.Host
	Kinds     map[string]*kind.Kind // by name, without aliases
	Names     kind.Names
	Registry  *schema.Registry
	Images    *image.Codec
	Offers    *bulk.Offers
	Stats     *turnstats.Stats
	Replays   *replay.Runner
	Memory    *memlimit.Governor
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Catalogs  *peer.Catalogs
	Consent   *major.Consent
	Time      *clustertime.Clock

	DrainTimeout, LatencyBudget time.Duration // this node's settings

	// StoredVersions calls found with the schema version of each stored process of a shard. It is nil without a
	// store.
	StoredVersions func(ctx context.Context, shard segue.ShardID, found func(segue.Address, schema.Version)) error

	// DescribeStore adds the present health of this node's store to a profile.
	DescribeStore func(*ownership.Profile)

	// DiskSpace returns the free and total bytes of the data directory's volume, or zeros if they are unknown.
	DiskSpace func() (free, total int64)

	// StoreRefusal returns why durable state must not go from one member to another.
	StoreRefusal func(t *ownership.Table, from, to *ownership.Member) error
}

// Checker checks, plans and rehearses rollouts.
type Checker struct {
	Config

	Order *order.Planner
	// OpenFeed returns nil unless a backup waits for copies. It must be set before the node runs.
	OpenFeed func(context.Context) Feed

	cleared    clearedShards
	budget     replayBudget
	unmeasured atomic.Int64    // processes that size scans have yet to visit
	rehearsing chan struct{}   // lets one [slice] run at a time
	waiting    atomic.Int32    // requests that wait for rehearsing
	dryRuns    *throttle.Slots // limits the conversions for all owners together
}

// NewChecker returns an idle checker.
func NewChecker(cfg Config) *Checker {
	return &Checker{Config: cfg, rehearsing: make(chan struct{}, 1), dryRuns: cfg.Memory.Processors.Slots(memlimit.Computation)}
}

// Check refuses a rollout, before anything moves, if a kind cannot be converted from the current hosts to the
// release and back. The kinds in restart may start anew instead.
func (pf *Checker) Check(ctx context.Context, release string, restart ...string) error {
	from, to := pf.Peers.SplitByRelease(release)
	holders := pf.holders()
	from = slices.DeleteFunc(from, func(m ownership.Member) bool { return holders[m.Node] }) // they pass records on unread

	problems, err := pf.compareAll(ctx, from, to, restart)
	if err != nil {
		return err
	}

	if len(problems) > 0 {
		return fmt.Errorf("%w: %w", errors.Join(problems...), segue.ErrRefused)
	}

	return nil
}

func (pf *Checker) holders() (holders map[segue.NodeID]bool) {
	pf.Cluster.Table(func(t *ownership.Table) { holders = rights.Holders(t) })

	return holders
}

// compareAll compares every kind between the sources and the targets, and returns the distinct reasons to refuse
// the rollout.
func (pf *Checker) compareAll(ctx context.Context, from, to []ownership.Member, restart []string) ([]error, error) {
	old, err := pf.sourceEditions(ctx, from)
	if err != nil {
		return nil, err
	}

	next, err := pf.Editions(ctx, to)
	if err != nil {
		return nil, err
	}

	if len(next) == 0 {
		return nil, nil
	}

	problems := slices.Concat(refusals(old, next, restart), pf.storeRefusals(ctx, from, to),
		restartRefusals(restartsBetween(old, next), restart))
	if len(problems) > 0 {
		return problems, nil
	}

	return pf.storedRefusals(ctx, from, old, next[0])
}

// refusals returns the distinct reasons why state cannot move between editions.
func refusals(old, next []Edition, restart []string) []error {
	seen := map[string]bool{}

	var problems []error

	for _, a := range old {
		for _, b := range next {
			for _, p := range schema.Compare(a.Manifests, b.Manifests) {
				if text := refusal(a.Release, b.Release, &p, restart); text != "" && !seen[text] {
					seen[text] = true

					problems = append(problems, errors.New(text))
				}
			}
		}
	}

	return problems
}

// refusal returns why the conversion plan of one schema forbids a rollout, or "" if it does not.
func refusal(from, to string, p *schema.Plan, restart []string) string {
	text := fmt.Sprintf("from %s to %s: %s", from, to, p)
	kindName, _, _ := strings.Cut(p.Kind, ".") // accepting a kind's restart also covers its message schemas, "kind.message"

	switch {
	case p.Verdict == schema.VerdictRestart && p.Wire != 0 && slices.Contains(restart, kindName):
	case restartsState(p):
		return fmt.Sprintf("%s (to end its processes, run: segue rollout start --to %s --accept-restart %s)", text, to, p.Kind)
	case p.Verdict == schema.VerdictOneWay:
		return text + " (to deploy it anyway, stop all nodes with --checkpoint and restart them with the new release)"
	case p.Refused() || p.NeedsAcceptance():
		return text
	}

	return ""
}

// An Edition is a release with its schemas. A release has several editions only if different builds use its name.
type Edition struct {
	Release   string
	Manifests []schema.Manifest
}

// Editions asks nodes for their schemas and returns the distinct editions.
func (pf *Checker) Editions(ctx context.Context, members []ownership.Member) ([]Edition, error) {
	answers, err := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (*Edition, error) {
		return pf.editionOf(ctx, &m)
	})

	return distinct(answers), err
}

// sourceEditions is [Checker.Editions] for the sources of a rollout, which may be restarting.
func (pf *Checker) sourceEditions(ctx context.Context, sources []ownership.Member) ([]Edition, error) {
	var waiting atomic.Pointer[string]

	waiting.Store(new(""))

	end := job.Step(ctx, func(context.Context) string { return *waiting.Load() })
	defer end()

	answers, err := peer.All(ctx, sources, func(ctx context.Context, _ int, m ownership.Member) (*Edition, error) {
		return askSource(ctx, pf, m.Node, func() (*Edition, error) {
			e, err := pf.editionOf(ctx, &m)
			if err != nil {
				waiting.Store(new("node " + m.Name + " is not responding"))
			}

			return e, err
		})
	})
	if err != nil {
		return nil, err
	}

	return distinct(slices.DeleteFunc(answers, func(e *Edition) bool { return e.Manifests == nil })), nil
}

func (pf *Checker) editionOf(ctx context.Context, m *ownership.Member) (*Edition, error) {
	manifests, err := pf.Peers.ManifestsOf(ctx, m.Node)

	return &Edition{m.Release, manifests}, err
}

func distinct(editions []*Edition) (list []Edition) {
	for _, a := range editions {
		if !slices.ContainsFunc(list, func(b Edition) bool { return reflect.DeepEqual(*a, b) }) {
			list = append(list, *a)
		}
	}

	return list
}

// Warnings returns the warnings for an operator who starts a rollout.
func (pf *Checker) Warnings(ctx context.Context, from, to string) []string {
	var list []string

	pf.Cluster.Table(func(t *ownership.Table) { list = rollout.Warnings(t, from, to) })

	if old, next := pf.Peers.SplitByRelease(to); len(next) > 0 {
		if text := pf.headroomWarning(ctx, old, next); text != "" {
			list = append(list, text)
		}
	}

	return list
}

// StagesOf validates the percentages of a rollout's stages.
func StagesOf(percent []int) ([]uint8, error) {
	var stages []uint8

	for _, s := range percent {
		if s < 1 || s > 100 {
			return nil, fmt.Errorf("stage %d is not a percentage: %w", s, segue.ErrBadRequest)
		}

		stages = append(stages, uint8(s))
	}

	return stages, nil
}
