package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/deathwatch"
	"github.com/segue-cluster/segue/cluster/gossip"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/clock"
)

const (
	enterEvery = 100 * time.Millisecond // interval between attempts to join
	askTimeout = 2 * time.Second        // limits one control request
)

// errNobodyForms explains why nodes that are all configured only to join keep waiting.
var errNobodyForms = errors.New("none of the discovered nodes belongs to a cluster, and this node is not configured to form one: " +
	"to create a cluster, restart three of them with --expect 3")

// enter joins the cluster that the seeds lead to. It forms a new cluster instead if all expected nodes are present
// and none belongs to one. A failed join is retried unless the error is permanent, and never forms a cluster.
func (c *Cluster) enter(ctx context.Context) error {
	if m, known := c.remembered.Members[c.id]; known && m.Name != c.cfg.Name.String() {
		c.cfg.Logger.WarnContext(ctx, "data directory belongs to a node with another name", "node", c.id, "name", m.Name)
	}

	for {
		err := c.tryEnter(ctx)
		c.wait(ctx, err)

		switch {
		case err == nil:
			c.cfg.Logger.InfoContext(ctx, "joined", "incarnation", c.inc.Load())
			c.refreshMeta()

			return nil
		case errors.Is(err, segue.ErrDuplicateName), errors.Is(err, segue.ErrFenced), errors.Is(err, segue.ErrUnsupported),
			errors.Is(err, errElsewhere):
			return err
		}

		if !clock.Pause(ctx, enterEvery) {
			return nil
		}
	}
}

func (c *Cluster) tryEnter(ctx context.Context) error {
	if err := c.checkName(ctx); err != nil {
		return err
	}

	if c.raft.HasState() {
		return c.join(ctx)
	}

	peers := c.gossip.Members()

	if err := oneCluster(peers); err != nil {
		return err
	}

	switch {
	case slices.ContainsFunc(peers, inCluster):
		return c.join(ctx)
	case c.cfg.Expect > 0:
		return c.form(ctx)
	}

	if why := c.alone(ctx); why != nil {
		return fmt.Errorf("no cluster member was found: %w", why)
	}

	if c.gossip.Joined() {
		return errNobodyForms
	}

	return errors.New("no cluster member was found")
}

// checkName returns [segue.ErrDuplicateName] if another node responds under this node's name. Of two new nodes,
// the one with the lower start token keeps the name.
func (c *Cluster) checkName(ctx context.Context) error {
	for _, d := range c.gossip.Duplicates() {
		for _, m := range d.Members {
			if m.Self || m.Name != c.cfg.Name || m.Node == c.id || (m.Start > c.start && m.Meta.Flags.Has(gossip.FlagVirgin)) {
				continue
			}

			s, err := c.statusOf(ctx, m.Node)
			if err == nil && s.Node == m.Node && s.Name == c.cfg.Name.String() {
				return fmt.Errorf("node %s at %s is also named %s; give this node another name, for example one that includes its port: %w",
					m.Node, m.GossipAddr, c.cfg.Name, segue.ErrDuplicateName)
			}
		}
	}

	return nil
}

func (c *Cluster) statusOf(ctx context.Context, id segue.NodeID) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	var s Status

	err := c.ask(ctx, id, opStatus, &struct{}{}, &s)

	return s, err
}

// form creates a cluster from the expected number of nodes, choosing the smallest IDs if there are more. The node
// with the smallest ID is the founder, which bootstraps Raft. Every candidate that it knows must first [promise]
// to accept no other founder.
func (c *Cluster) form(ctx context.Context) error {
	blocked := c.mayForm() // check the seeds first, so that the member list below includes the nodes that they reported
	if blocked == nil {
		blocked = c.otherCluster(ctx)
	}

	ids := []segue.NodeID{c.id}

	for _, m := range c.gossip.Members() {
		if m.Self || !m.Status.Live() {
			continue
		}

		if m.Meta.Expect != 0 && int(m.Meta.Expect) != c.cfg.Expect {
			return fmt.Errorf("this node expects %d nodes, node %s expects %d: %w", c.cfg.Expect, m.Name, m.Meta.Expect, errExpect)
		}

		if m.Meta.Expect != 0 {
			ids = append(ids, m.Node)
		}
	}

	slices.SortFunc(ids, func(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) })

	switch {
	case errors.Is(blocked, errForeignSeed), errors.Is(blocked, errRenamedSeed): // more nodes would not help
		return blocked
	case len(ids) < c.cfg.Expect:
		err := fmt.Errorf("found %d of %d expected nodes", len(ids), c.cfg.Expect)
		if why := c.alone(ctx); why != nil {
			err = fmt.Errorf("%w; %w", err, why)
		}

		return err
	case blocked != nil:
		return blocked
	case ids[0] != c.id:
		return fmt.Errorf("waiting for node %s to form the cluster", ids[0])
	}

	return c.found(ctx, ids)
}

// found bootstraps a cluster whose voters are the first [Config].Expect candidates in ids.
func (c *Cluster) found(ctx context.Context, ids []segue.NodeID) error {
	for _, id := range ids[1:] {
		s, err := c.statusOf(ctx, id)
		if err != nil {
			return fmt.Errorf("node %s is not responding: %w", id, err)
		}

		if !s.Virgin || (s.Cluster != ownership.ClusterID{}) {
			return fmt.Errorf("node %s already belongs to a cluster", id)
		}
	}

	if err := c.promises(ctx, ids); err != nil {
		return fmt.Errorf("form: %w", err)
	}

	if err := c.raft.Bootstrap(ctx, ids[:c.cfg.Expect]); err != nil {
		return fmt.Errorf("form: %w", err)
	}

	c.cfg.Logger.InfoContext(ctx, "formed a cluster", "nodes", c.cfg.Expect)

	return errors.New("waiting for the new cluster")
}

// join asks the leader to admit this node, and waits until the local table shows the admission.
func (c *Cluster) join(ctx context.Context) error {
	ask, cancel := context.WithTimeout(ctx, 5*askTimeout)
	defer cancel()

	leader, err := c.findLeader(ask)
	if err != nil {
		if why := c.alone(ctx); why != nil {
			err = fmt.Errorf("%w; %w", err, why)
		}

		return err
	}

	if leader == c.id {
		if err := c.elsewhere(); err != nil {
			return err
		}
	}

	if err := c.reportOwnCheckpoint(ask, leader); err != nil {
		return fmt.Errorf("join: %w", err)
	}

	req := ownership.Join{
		Node: c.id, Start: c.start, Name: c.cfg.Name.String(), Release: c.cfg.Name.Release, Addrs: c.addrs(),
		MaxLevel: ownership.MaxLevel, Hosting: !c.cfg.Keeper, Durable: c.store.Durable(),
		Voters: uint8(c.cfg.Voters),
	}
	if c.locks.held() {
		req.Host = deathwatch.BootID()
	}

	if !c.joinRequest.send() {
		return fmt.Errorf("join: %w", segue.ErrStopping)
	}

	var inc segue.Incarnation
	if err := c.ask(ask, leader, opJoin, &req, &inc); err != nil {
		return fmt.Errorf("join: %w", err)
	}

	select {
	case c.admitted <- struct{}{}:
	default: // an earlier attempt has already signaled the admission
	}

	err = c.machine.Until(ask, func(t *ownership.Table) bool { return t.Members[c.id].Inc >= inc })
	if err != nil {
		return fmt.Errorf("join: the Raft log is not arriving; check that peers can reach this node's data port, %s: %w", c.DataAddr(), err)
	}

	if err := c.store.SetIncarnation(inc); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	c.inc.Store(uint64(inc))
	close(c.entered)

	return nil
}

// errElsewhere stops a node that leads its own cluster while its seeds belong to another. Otherwise clients would
// find two owners for every shard.
var errElsewhere = errors.New("keep this directory, which may hold the only copy of its cluster's state; to serve that state, " +
	"stop the other cluster and start this node first or without --join; to join instead, restart with another data directory")

// elsewhere checks that the seeds of a leader that has met no peer do not belong to another cluster. It also fails
// until the seeds have been tried.
func (c *Cluster) elsewhere() error {
	if len(c.cfg.Join) == 0 || c.gossip.Joined() {
		return nil
	}

	switch s := c.gossip.JoinState(); {
	case !s.Looked:
		return errors.New("waiting for a response from the seeds")
	case errors.Is(s.Err, segue.ErrWrongCluster):
		return fmt.Errorf("the data directory belongs to a single-node cluster, not to the cluster being joined: %w: %w",
			s.Err, errElsewhere)
	}

	return nil
}

func (c *Cluster) addrs() ownership.Addrs {
	a := c.cfg.Addrs

	for _, m := range c.gossip.Members() {
		if m.Self {
			a.Gossip, a.Data = m.GossipAddr.String(), m.DataAddr
		}
	}

	return a
}

// findLeader returns the leader known to the local Raft instance, or else to a peer.
func (c *Cluster) findLeader(ctx context.Context) (segue.NodeID, error) {
	if id, ok := c.raft.Leader(); ok {
		return id, nil
	}

	var why error = segue.ErrNoLeader

	for _, m := range c.gossip.Members() {
		if m.Self || !m.Status.Live() || m.Meta.Flags.Has(gossip.FlagVirgin) {
			continue
		}

		s, err := c.statusOf(ctx, m.Node)
		if err == nil && !s.Leader.IsZero() {
			return s.Leader, nil
		}

		if err != nil { // drop err's code, which concerns the peer but could make enter give up
			why = fmt.Errorf("%s was discovered but is not responding; check that this node can reach its data port: %s", m.Name, err.Error())
		}
	}

	return segue.NodeID{}, why
}

// admit handles opJoin on the leader.
func (c *Cluster) admit(ctx context.Context, req ownership.Join) (*segue.Incarnation, error) {
	if !c.raft.IsLeader() {
		return nil, segue.ErrNoLeader
	}

	if err := c.whyUnformed(); err != nil {
		return nil, err
	}

	if err := c.mayJoin(&req); err != nil {
		return nil, err
	}

	if err := c.twin(req); err != nil {
		return nil, err
	}

	if err := c.prepareJoin(ctx, &req); err != nil {
		return nil, err
	}

	if err := c.nameTaken(ctx, req); err != nil {
		return nil, err
	}

	if err := c.addToRaft(ctx, req.Node); err != nil {
		return nil, fmt.Errorf("add to raft: %w", err)
	}

	r, err := c.Propose(ctx, req)
	if err != nil {
		return nil, err
	}

	if err := r.Err(); err != nil {
		return nil, err
	}

	return &r.Incarnation, nil
}

// mayJoin refuses a node that the table would refuse. It runs before the node is added to Raft's configuration,
// because some refused nodes keep retrying, and each attempt would add them again.
func (c *Cluster) mayJoin(req *ownership.Join) error {
	var (
		refusal ownership.Refusal
		level   uint32
	)

	c.machine.View(func(t *ownership.Table) { refusal, level = t.MayJoin(req), t.Level })

	switch refusal { //nolint:exhaustive // RefusedError explains the other refusals
	case ownership.Done:
		return nil
	case ownership.RefusedFenced:
		return fmt.Errorf("%s was fenced before it finished joining; restart it: %w", req.Name, segue.ErrFenced)
	case ownership.RefusedLevel:
		return fmt.Errorf("the cluster uses command level %d, but the Segue version in %s supports only up to %d: rebuild this "+
			"release with a newer Segue: %w", level, req.Name, req.MaxLevel, segue.ErrUnsupported)
	}

	return &ownership.RefusedError{Refusal: refusal}
}

// nameTaken refuses a node whose name belongs to another member that is not fenced. The refusal is permanent only
// if that member responds under the name.
func (c *Cluster) nameTaken(ctx context.Context, req ownership.Join) error {
	var holder ownership.Member

	c.machine.View(func(t *ownership.Table) {
		for _, m := range t.Members {
			if m.Name == req.Name && m.Node != req.Node && !m.Fenced {
				holder = m
			}
		}
	})

	if holder.Node.IsZero() {
		return nil
	}

	s, err := c.statusOf(ctx, holder.Node)
	if err == nil && s.Name != req.Name {
		return fmt.Errorf("node %s, formerly named %s, is now named %s and has not joined yet; check whether data directories were swapped: %w",
			holder.Node, req.Name, s.Name, segue.ErrRetry)
	}

	if err == nil && s.Node == holder.Node {
		return fmt.Errorf("node %s at %s is also named %s; give this node another name, for example one that includes its port: %w",
			holder.Node, holder.Addrs.Gossip, req.Name, segue.ErrDuplicateName)
	}

	return fmt.Errorf("the previous node named %s, node %s, is not responding and has not been fenced yet: %w",
		req.Name, holder.Node, segue.ErrRetry)
}

// Greet ensures that this node has received a peer's handshake.
func (c *Cluster) Greet(ctx context.Context, id segue.NodeID) error {
	_, err := c.statusOf(ctx, id)

	return err
}
