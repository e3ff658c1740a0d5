package preflight

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/parking"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/approval"
)

// Compatibility checks whether this release can take the state of the cluster. The [readiness.Latch] keeps a
// joining node unready until the check passes.
type Compatibility struct {
	kind.Set

	Name      segue.NodeName
	Cluster   *cluster.Cluster
	Host      *host.Host
	Registry  *schema.Registry
	Parked    *parking.Registry
	Readiness *readiness.Latch
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Catalogs  *peer.Catalogs
	Preflight *Checker
	Approval  *approval.Guard
	ColdStart ColdStart // nil if the node needs none
	Log       *slog.Logger
	Review    func() readiness.Hold // returns why a rollout or gate keeps the node unready; may be nil
}

// ColdStart guards state that another build stored before all its nodes stopped.
type ColdStart interface {
	// Inherited returns the release that last served the stored state, or else this one, and the releases that were rejected.
	Inherited(ctx context.Context) (approved string, rejected []string, err error)
	// Check returns why this release cannot read the state, or "".
	Check(ctx context.Context) (reason string, err error)
}

// peerTimeout bounds each step of the compatibility check, so that one stalled peer does
// not delay readiness for long.
const peerTimeout = 3 * time.Second

// WaiverRequest is the request of [OpWaiver]. It is part of the wire format.
type WaiverRequest struct {
	Release string `msgpack:"r"`
	// Kept for 0.7.0: it sets Allow after it has recorded an operator's override. The field is not read.
	Allow bool `msgpack:"a"`
}

var _ readiness.Cluster = (*Compatibility)(nil)

// Task returns the function that runs the check once the node has joined. The check is skipped for a keeper, which
// takes no state, and for a node with a checkpoint, which brings its own state but still needs an approval. Call Task before the
// checkpoint is restored.
func (c *Compatibility) Task(checkpointed segue.Incarnation) func(context.Context) error {
	return func(ctx context.Context) error {
		switch {
		case len(c.Kinds) == 0, checkpointed != 0 && !c.Approval.Automatic:
			c.Readiness.Open()
		case c.Lifecycle.Wait(ctx) != nil:
		case c.Approval.Automatic && c.Cluster.Until(ctx, func(t *ownership.Table) bool { return rights.Read(t).Founded() }) != nil:
		case checkpointed == 0:
			c.Readiness.Run(ctx, c.Cluster.ID(), c, c.Review)
		default:
			c.Readiness.Review(ctx, c.Cluster.ID(), c, c.Review)
		}

		return nil //nolint:nilerr // a node that stops before it has joined needs no check
	}
}

// CheckStored implements [readiness.Cluster].
func (c *Compatibility) CheckStored(ctx context.Context) (string, error) {
	if c.ColdStart == nil {
		return "", nil
	}

	return c.ColdStart.Check(ctx)
}

// View implements [readiness.Cluster].
func (c *Compatibility) View(f func(*ownership.Table)) {
	profiles := c.Cluster.Restricted()
	c.Cluster.Table(func(t *ownership.Table) { f(t.WithProfiles(profiles)) })
}

// ReportedUnproven implements [readiness.Cluster].
func (c *Compatibility) ReportedUnproven() bool { return c.Cluster.ReportedUnproven() }

// SameSchemas implements [readiness.Cluster].
func (c *Compatibility) SameSchemas(ctx context.Context, owners []ownership.Member) bool {
	return slices.ContainsFunc(owners, func(m ownership.Member) bool {
		ask, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()

		manifests, err := c.Peers.ManifestsOf(ask, m.Node)

		return err == nil && !c.Catalogs.Differs(m.Node) && !slices.ContainsFunc(c.Registry.Compare(manifests), func(p schema.Plan) bool {
			return p.Verdict != schema.VerdictPassThrough
		})
	})
}

// Check implements [readiness.Cluster]. Like [Checker.Plan], it compares the schemas and rehearses a sample of the
// processes.
func (c *Compatibility) Check(ctx context.Context, owners []ownership.Member) (string, error) {
	if c.Preflight.holders()[owners[0].Node] { // their schemas say nothing about the records
		var ids []segue.NodeID
		for _, m := range owners {
			ids = append(ids, m.Node)
		}

		return c.sample(ctx, ids)
	}

	ask, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	answers, err := peer.All(ask, owners, func(ctx context.Context, _ int, m ownership.Member) ([]schema.Manifest, error) {
		return c.Peers.ManifestsOf(ctx, m.Node)
	})

	own := Edition{c.Name.Release, c.Registry.Manifests()}
	answered, converts := map[string]bool{}, false

	var (
		reachable []segue.NodeID
		members   []ownership.Member
		editions  []Edition
	)

	for i, manifests := range answers {
		if manifests == nil {
			continue
		}

		problems := refusals([]Edition{{owners[i].Release, manifests}}, []Edition{own}, c.Preflight.Consent.Accepted())
		if len(problems) > 0 {
			return oneLine(problems), nil
		}

		answered[owners[i].Release] = true
		reachable = append(reachable, owners[i].Node)
		members, editions = append(members, owners[i]), append(editions, Edition{owners[i].Release, manifests})
		converts = converts || slices.ContainsFunc(schema.Compare(manifests, own.Manifests), func(p schema.Plan) bool {
			return p.Verdict == schema.VerdictConvert
		})
	}

	// One answer from each release is enough.
	if slices.ContainsFunc(owners, func(m ownership.Member) bool { return !answered[m.Release] }) {
		return "", err
	}

	if problems, err := c.Preflight.storedRefusals(ctx, members, editions, own); err != nil || len(problems) > 0 {
		return oneLine(problems), err
	}

	if reason, err := c.stranded(ctx, slices.DeleteFunc(members, c.returns)); err != nil || reason != "" {
		return reason, err
	}

	reason, err := c.sample(ctx, reachable)
	// Without a conversion, a state can fail only by violating an invariant of its schema. That is too rare to
	// keep the node unready when no sample could be taken, so err is ignored.
	if !converts {
		return reason, nil
	}

	return reason, err
}

func oneLine(problems []error) string {
	if len(problems) == 0 {
		return ""
	}

	return strings.ReplaceAll(errors.Join(problems...).Error(), "\n", "; ")
}

// sample converts copies of some processes of the given owners, and returns a reason to refuse this release, or "".
func (c *Compatibility) sample(ctx context.Context, owners []segue.NodeID) (string, error) {
	ask, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	counted, err := peer.All(ask, owners, func(ctx context.Context, _ int, id segue.NodeID) (*CountResponse, error) {
		return OpCount.Ask(ctx, c.Peers, id, &CountRequest{})
	})

	var moves []ownership.Move // only shards with processes: empty ones would use up the time

	for _, a := range slices.DeleteFunc(counted, func(a *CountResponse) bool { return a == nil }) {
		for _, count := range a.Counts {
			moves = append(moves, ownership.Move{Shard: count.Shard, To: c.Cluster.ID()})
		}
	}

	if len(moves) == 0 {
		return "", err
	}

	ctx, stop := context.WithTimeout(ctx, peer.Timeout) // a large state takes time to copy
	defer stop()

	sample := c.Preflight.sample(ctx, "", c.Name.Release, slices.Compact(moves), nil)
	if sample.Rehearsed == 0 && len(sample.Unfinished) > 0 {
		return "", errors.New(sample.Unfinished[0])
	}

	return readiness.JudgeSample(&sample, c.Preflight.holders()[owners[0]]), nil
}

// Waiver implements [readiness.Cluster]. Members that do not answer are skipped: an unready node keeps asking, and a waiver from
// one member is enough.
func (c *Compatibility) Waiver(ctx context.Context) readiness.Waiver {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	var members []segue.NodeID

	c.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if !m.Fenced && id != c.Cluster.ID() {
				members = append(members, id)
			}
		}
	})

	answers, err := peer.All(ctx, members, func(ctx context.Context, _ int, id segue.NodeID) (*readiness.Waiver, error) {
		return OpWaiver.Ask(ctx, c.Peers, id, &WaiverRequest{Release: c.Name.Release})
	})
	if err != nil {
		c.Log.DebugContext(ctx, "some members did not respond to a release check", "release", c.Name.Release, "err", err)
	}

	return readiness.Waiver{
		Reader:  slices.ContainsFunc(answers, func(w *readiness.Waiver) bool { return w != nil && w.Reader }),
		Consent: len(c.Preflight.Consent.Accepted()) > 0,
	}
}

// OpWaiver is answered by [Compatibility.ServeWaiver].
const OpWaiver = peer.Op[WaiverRequest, readiness.Waiver](peer.MethodWaiver)

// ServeWaiver tells a peer whether its release is exempt from the check.
func (c *Compatibility) ServeWaiver(_ context.Context, remote segue.NodeID, q *WaiverRequest) (*readiness.Waiver, error) {
	// A peer that can read state parked here is exempt. A peer of this node's release would fail to read it too.
	return &readiness.Waiver{Reader: q.Release != c.Name.Release && c.readsParked(remote)}, nil
}

// readsParked reports whether a peer knows the format of a process that is parked here.
func (c *Compatibility) readsParked(remote segue.NodeID) bool {
	manifests, err := c.Peers.KnownManifests(remote)
	if err != nil {
		return false
	}

	for _, formats := range c.Parked.Census(nil) {
		for f := range formats {
			if slices.ContainsFunc(manifests, func(m schema.Manifest) bool { return f.ReadableBy(&m) }) {
				return true
			}
		}
	}

	return false
}

// AllowRelease approves a release, and exempts it from the check.
func (c *Compatibility) AllowRelease(ctx context.Context, release string) error {
	_, nodes := c.Peers.SplitByRelease(release)
	if len(nodes) == 0 {
		return fmt.Errorf("no member runs release %q; segue members lists the releases: %w", release, segue.ErrRefused)
	}

	if err := c.Approval.Allow(ctx, release); err != nil {
		return err
	}

	c.Log.WarnContext(ctx, "operator overrode the compatibility check", "release", release)

	return nil
}
