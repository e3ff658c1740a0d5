package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/builds"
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

// opClaim returns the release of a build, or "" if the leader first needs [claimBody].Former.
var opClaim = op[claimBody, string]{code: codeClaim}

// A claimBody is part of the wire format.
type claimBody struct {
	Claim   builds.Claim      `msgpack:"c"`
	Storage ownership.Storage `msgpack:"s"`
	Read    bool              `msgpack:"r"` // the sender has read Former in its shared store
	Former  []notes.Built     `msgpack:"f"`
}

// serveClaim handles opClaim on the leader.
func (c *Cluster) serveClaim(ctx context.Context, _ segue.NodeID, q *claimBody) (*string, error) {
	if !c.leadsWithLog() { // a table that lacks entries would show a name as free
		return nil, segue.ErrNoLeader
	}

	needsFormer := false

	c.machine.View(func(t *ownership.Table) {
		needsFormer = q.Storage == ownership.StorageShared && !q.Read && builds.NeedsFormer(t)
	})

	if err := c.whyUnformed(); err != nil || needsFormer {
		return new(""), err
	}

	release, err := c.recordBuild(ctx, q.Claim, builds.View{Storage: q.Storage, Former: q.Former})

	return &release, err
}

// recordBuild returns the release of a build, once the log has recorded it.
func (c *Cluster) recordBuild(ctx context.Context, claim builds.Claim, v builds.View) (release string, _ error) {
	var (
		stored notes.Note[[]notes.Built]
		list   []notes.Built
	)

	v.Now = c.cfg.Time.Now()

	c.machine.View(func(t *ownership.Table) {
		stored, v.Table = notes.Builds.Read(t), t
		release, list = v.Resolve(claim)
	})

	_, err := stored.Update(ctx, c, list)

	return release, err
}

// claimName asks the leader whether the node's build may join under its name.
func (j *joiner) claimName(ctx context.Context, leader segue.NodeID) error {
	if j.claimed {
		return nil
	}

	release, err := opClaim.ask(ctx, j.c, leader, &claimBody{Claim: j.cfg.Claim, Storage: j.cfg.Storage})
	if errors.Is(err, segue.ErrUnsupported) {
		return j.avoidPreviousVersion()
	}

	if err == nil && release == "" {
		former, unread := j.cfg.FormerBuilds(ctx)
		if unread != nil {
			return fmt.Errorf("read the builds of earlier clusters from the store: %w", unread)
		}

		release, err = opClaim.ask(ctx, j.c, leader, &claimBody{Claim: j.cfg.Claim, Storage: j.cfg.Storage, Read: true, Former: former})
	}

	return j.acceptName(release, err)
}

// duplicate returns the error for a name that another node has, unless the node's build is to get another name anyway.
func (j *joiner) duplicate(ctx context.Context, taken error) error {
	if j.claimed || !slices.ContainsFunc(j.gossip.Members(), inCluster) {
		return taken
	}

	ask, cancel := j.c.withCommits(ctx, askTimeout, 1)
	defer cancel()

	leader, err := j.c.findLeader(ask)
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
	if j.cfg.Claim.Given == j.cfg.Name.Release && j.c.RunsPreviousVersion(j.cfg.Name.Release) {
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

	if err := j.acceptName(j.c.recordBuild(ctx, j.cfg.Claim, builds.View{Joined: true, Storage: j.cfg.Storage})); err != nil {
		return fmt.Errorf("record the build: %w", err)
	}

	return nil
}
