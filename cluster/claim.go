package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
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

var opClaim = op[builds.Claim, string]{code: codeClaim}

// serveClaim handles opClaim on the leader.
func (c *Cluster) serveClaim(ctx context.Context, _ segue.NodeID, claim *builds.Claim) (*string, error) {
	if !c.raft.IsLeader() {
		return nil, segue.ErrNoLeader
	}

	if err := c.whyUnformed(); err != nil {
		return nil, err
	}

	release, err := c.recordBuild(ctx, *claim, true)

	return &release, err
}

// recordBuild returns the release of a build, once the log has recorded it.
func (c *Cluster) recordBuild(ctx context.Context, claim builds.Claim, unlistedDiffer bool) (release string, _ error) {
	var (
		stored notes.Note[[]notes.Built]
		list   []notes.Built
	)

	c.machine.View(func(t *ownership.Table) {
		stored = notes.Builds.Read(t)
		release, list = builds.Resolve(t, claim, unlistedDiffer)
	})

	_, err := stored.Update(ctx, c, list)

	return release, err
}

// claimName asks the leader whether the node's build may join under its name.
func (j *joiner) claimName(ctx context.Context, leader segue.NodeID) error {
	if j.claimed {
		return nil
	}

	release, err := opClaim.ask(ctx, j.c, leader, &j.cfg.Claim)
	if errors.Is(err, segue.ErrUnsupported) {
		return j.avoidPreviousVersion()
	}

	return j.acceptName(release, err)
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
	if slices.ContainsFunc(j.gossip.Members(), func(m gossip.Member) bool {
		return m.Meta.ProtoMax < j.c.protocols.max && m.Meta.Release == j.cfg.Claim.Given && m.Meta.Release == j.cfg.Name.Release
	}) {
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

	if err := j.acceptName(j.c.recordBuild(ctx, j.cfg.Claim, false)); err != nil {
		return fmt.Errorf("record the build: %w", err)
	}

	return nil
}
