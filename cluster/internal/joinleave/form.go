package joinleave

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// form creates a cluster from the expected number of nodes, choosing the smallest IDs if there are more. The node
// with the smallest ID is the founder, which bootstraps Raft. Every candidate that it knows must first [local.Promise]
// to accept no other founder.
func (j *joiner) form(ctx context.Context) error {
	blocked := j.mayForm() // check the seeds first, so that the member list below includes the nodes that they reported
	if blocked == nil {
		blocked = j.otherCluster(ctx)
	}

	ids := []segue.NodeID{j.local.ID}

	for _, m := range j.gossip.Members() {
		if m.Self || !m.Status.Live() {
			continue
		}

		if m.Meta.Expect != 0 && int(m.Meta.Expect) != j.cfg.Expect {
			return fmt.Errorf("this node expects %d nodes, node %s expects %d: %w", j.cfg.Expect, m.Name, m.Meta.Expect,
				local.AdviceError(j.cfg.Terms.ExpectDiffers()))
		}

		if m.Meta.Expect != 0 {
			ids = append(ids, m.Node)
		}
	}

	slices.SortFunc(ids, func(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) })

	switch {
	case errors.Is(blocked, gossip.ErrCookieMismatch), errors.Is(blocked, errRenamedSeed), errors.Is(blocked, local.ErrOlderVersion):
		return blocked // more nodes would not help
	case len(ids) < j.cfg.Expect:
		return j.tooFew(ctx, len(ids))
	case blocked != nil:
		return blocked
	case ids[0] != j.local.ID:
		return fmt.Errorf("waiting for node %s to form the cluster", ids[0])
	}

	return j.found(ctx, ids)
}

// tooFew explains why the candidates that were found do not form a cluster.
func (j *joiner) tooFew(ctx context.Context, found int) error {
	err := fmt.Errorf("found %d of %d expected nodes", found, j.cfg.Expect)
	if j.cfg.JoinListsAll {
		err = fmt.Errorf("%w%s", err, j.cfg.Terms.TooFew(j.cfg.Expect))
	}

	return j.withSeedFailure(ctx, err)
}

// found bootstraps a cluster whose voters are the first [local.Config].Expect candidates in ids.
func (j *joiner) found(ctx context.Context, ids []segue.NodeID) error {
	for _, id := range ids[1:] {
		s, err := j.local.StatusOf(ctx, id)
		if err != nil {
			return fmt.Errorf("node %s is not responding: %w", id, err)
		}

		if !s.Virgin || (s.Cluster != ownership.ClusterID{}) {
			return fmt.Errorf("node %s already belongs to a cluster", id)
		}
	}

	if err := j.promises(ctx, ids); err != nil {
		return fmt.Errorf("form: %w", err)
	}

	if err := j.raft.Bootstrap(ctx, ids[:j.cfg.Expect]); err != nil {
		return fmt.Errorf("form: %w", err)
	}

	j.cfg.Logger.InfoContext(ctx, "formed a cluster", "nodes", j.cfg.Expect)

	return errors.New("waiting for the new cluster")
}

// reportEmptyStart warns if this node has helped to form a cluster that may have replaced one with state. With a shared
// store there is no warning, because the store reports its own contents.
func (j *joiner) reportEmptyStart(ctx context.Context) {
	if j.cfg.JoinListsAll && !j.local.Promise.Founder().IsZero() && j.cfg.Storage != ownership.StorageShared {
		j.cfg.Logger.WarnContext(ctx, "found no node of an earlier cluster; the new cluster started empty")
	}
}

// askedPromise answers a node that wants to form a cluster.
func (j *joiner) askedPromise(ctx context.Context, from segue.NodeID, b *request.PromiseBody) error {
	if err := request.CheckSender(from, b.Node); err != nil {
		return err
	}

	return j.promiseTo(ctx, *b)
}

// promiseTo makes a promise to the founder b.Node, or releases it if b.Ends is set.
func (j *joiner) promiseTo(ctx context.Context, b request.PromiseBody) error {
	if b.Ends {
		j.local.Promise.End(b)

		return nil
	}

	if id, _ := j.local.Cluster(); j.raft.HasState() || (id != ownership.ClusterID{}) {
		return fmt.Errorf("node %s already belongs to a cluster: %w", j.local.ID, segue.ErrRefused)
	}

	if err := j.mayForm(); err != nil { // this node's seeds may differ from the founder's
		return fmt.Errorf("%s: %w: %w", j.cfg.Name, err, segue.ErrRetry)
	}

	if err := j.otherCluster(ctx); err != nil { // drop err's code, because a joining node such as the founder exits on some codes
		return fmt.Errorf("%s: %s: %w", j.cfg.Name, err.Error(), segue.ErrRetry)
	}

	given := j.local.Promise.Give(b)

	switch given.Node {
	case b.Node:
		return nil
	case j.local.ID:
		return fmt.Errorf("node %s is also trying to form the cluster: %w", j.local.ID, segue.ErrRetry)
	}

	s, err := j.local.StatusOf(ctx, given.Node)
	if err != nil {
		return fmt.Errorf("node %s was about to form the cluster but is not responding to node %s; if it is permanently gone, "+
			"restart node %s: %w", given.Node, j.local.ID, j.local.ID, segue.ErrRetry)
	}

	if s.Node == given.Node && s.Virgin && s.Founder != given.Node {
		j.local.Promise.End(given)
	}

	return fmt.Errorf("node %s has already agreed to form the cluster with node %s: %w", j.local.ID, given.Node, segue.ErrRetry)
}

// promises collects a promise from each candidate in ids, which begins with this node.
func (j *joiner) promises(ctx context.Context, ids []segue.NodeID) error {
	b := request.PromiseBody{Node: j.local.ID, Try: j.local.Seq.Add(1)}

	for i, id := range ids {
		err := j.askPromise(ctx, id, b)
		if err == nil {
			continue
		}

		b.Ends = true
		for _, id := range slices.Backward(ids[:i]) { // this node's own promise is released last
			_ = j.askPromise(ctx, id, b) // if this fails, the candidate later sees in this node's status that the attempt ended
		}

		return err
	}

	return nil
}

func (j *joiner) askPromise(ctx context.Context, id segue.NodeID, b request.PromiseBody) error {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()

	return request.OpPromise.Tell(ctx, j.local, id, &b)
}
