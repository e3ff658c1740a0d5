package joinleave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
)

// A RebuiltError ends a node whose build is another release than its name says. The node has not served anything.
type RebuiltError struct {
	// Release is the name under which the build can join.
	Release string
}

// Error implements error.
func (e *RebuiltError) Error() string {
	return "the cluster knows another build of this version, so this one is release " + e.Release
}

// claimName asks the leader whether the node's build may join under its name.
func (j *joiner) claimName(ctx context.Context, leader segue.NodeID) error {
	if j.claimed {
		return nil
	}

	claim := &request.ClaimBody{Claim: j.cfg.Claim, Storage: j.cfg.Storage}

	release, err := request.OpClaim.Ask(ctx, j.local, leader, claim)
	if errors.Is(err, segue.ErrUnsupported) {
		return j.avoidPreviousVersion()
	}

	if err == nil && release == "" {
		former, unread := j.cfg.FormerBuilds(ctx)
		if unread != nil {
			return fmt.Errorf("read the builds of earlier clusters from the store: %w", unread)
		}

		claim.Read, claim.Former = true, former
		release, err = request.OpClaim.Ask(ctx, j.local, leader, claim)
	}

	return j.acceptName(release, err)
}

// duplicate returns the error for a name that another node has, unless the node's build is to get another name anyway.
func (j *joiner) duplicate(ctx context.Context, taken error) error {
	if j.claimed || !slices.ContainsFunc(j.gossip.Members(), local.InCluster) {
		return taken
	}

	ask, cancel := j.local.WithCommits(ctx, local.AskTimeout, 1)
	defer cancel()

	leader, err := j.local.FindLeader(ask)
	if err == nil {
		err = j.claimName(ask, leader)
	}

	return cmp.Or(err, taken)
}

// acceptName returns an error unless the cluster has confirmed the node's name.
func (j *joiner) acceptName(release string, err error) error {
	if err == nil && release != j.cfg.Name.Release {
		return &RebuiltError{Release: release}
	}

	j.claimed = err == nil

	return err
}

// avoidPreviousVersion refuses a name that a node of the previous version of Segue has.
//
// Kept for 0.7.0: as the leader, it answers no claim.
func (j *joiner) avoidPreviousVersion() error {
	if j.cfg.Claim.Given == j.cfg.Name.Release && j.local.RunsPreviousVersion(j.cfg.Name.Release) {
		return &RebuiltError{Release: j.cfg.Claim.Rebuilt()}
	}

	return nil
}

// completeClaim records the build of a node that has the log, unless the leader has done so.
//
// Kept for 0.7.0: see [joiner.avoidPreviousVersion].
func (j *joiner) completeClaim(ctx context.Context) error {
	if j.claimed {
		return nil
	}

	if err := j.acceptName(j.local.RecordBuild(ctx, j.cfg.Claim, builds.View{Joined: true, Storage: j.cfg.Storage})); err != nil {
		return fmt.Errorf("record the build: %w", err)
	}

	return nil
}

// checkVersions stands in for the leader's check of older members unless a node of this version leads. Gossip cannot tell whether an
// older node is a member, so each one that runs keeps this node from joining or forming a cluster.
func (j *joiner) checkVersions(ctx context.Context) error {
	if slices.ContainsFunc(j.gossip.Members(), func(m gossip.Member) bool {
		return m.Status.Live() && m.Meta.Flags.Has(gossip.FlagLeader) && m.Meta.ProtoMax >= j.local.Protocols.Max
	}) {
		return nil
	}

	j.greetUnknownVersions(ctx)

	older := j.local.OlderPeers()
	if i := slices.IndexFunc(older, local.InCluster); i >= 0 {
		j.olderMember.Store(new(older[i].Name))
	}

	if len(older) > 0 {
		return local.OlderError(older[0].Name.String())
	}

	return nil
}

// greetUnknownVersions exchanges handshakes with the live peers whose gossip does not tell whether they are older.
//
// Kept for 0.7.0: see [local.ProtocolRange.excludes].
func (j *joiner) greetUnknownVersions(ctx context.Context) {
	var greeting sync.WaitGroup

	for _, m := range j.gossip.Members() {
		known := j.local.Introductions.Start(m.Node) == m.Start || j.local.Introductions.Refused(m.Node, m.Start)
		if m.Status.Live() && m.Meta.ProtoMax == j.local.Protocols.Min && !known {
			greeting.Go(func() { _, _ = j.local.StatusOf(ctx, m.Node) }) // the handshake records its outcome
		}
	}

	greeting.Wait()
}
