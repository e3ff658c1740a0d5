package cluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// serveStatus handles [request.OpStatus].
func (c *Cluster) serveStatus(context.Context, segue.NodeID, *struct{}) (*request.Status, error) {
	return new(c.Status()), nil
}

// Status returns this node's status.
func (c *Cluster) Status() request.Status {
	id, generation := c.identityOfCluster()
	p := c.raft.Progress()
	leader, _ := c.raft.Leader()

	s := request.Status{
		Node: c.id, Name: c.cfg.Name.String(), Start: c.start, Cluster: id, Generation: generation,
		Virgin: !c.raft.HasState(), Expect: uint8(c.cfg.Expect),
		Leader: leader, Applied: p.Applied, Term: p.Term, Config: p.ConfigIndex, Contact: -1, Time: c.cfg.Time.Read(),
		Founder: c.promise.founder(), SlowestWrite: c.disks.reported(),
	}
	if leader == c.id {
		s.SlowestWrite = max(s.SlowestWrite, c.disks.slowest.Load())
	}

	c.machine.View(func(t *ownership.Table) { s.Table = t.Index })

	if !p.LastContact.IsZero() {
		s.Contact = time.Since(p.LastContact).Milliseconds()
	}

	return s
}

func (c *Cluster) statusOf(ctx context.Context, id segue.NodeID) (request.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	sent := c.cfg.Clock()

	s, err := request.OpStatus.Ask(ctx, c, id, &struct{}{})
	if err == nil {
		c.cfg.Time.Observe(id, s.Time, sent)
	}

	if s.Leader == id && !c.Joined() { // a member learns it with its lease
		c.disks.slowest.Store(s.SlowestWrite)
	}

	return s, err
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
		if err == nil && !s.Leader.IsZero() && !c.branch.excludes(s.Start) {
			return s.Leader, nil
		}

		if err != nil { // drop err's code, which concerns the peer but could make enter give up
			why = fmt.Errorf("%s was discovered but is not responding; check that this node can reach its data port: %s",
				m.Name, err.Error())
		}
	}

	return segue.NodeID{}, why
}

// Greet ensures that this node has received a peer's handshake.
func (c *Cluster) Greet(ctx context.Context, id segue.NodeID) error {
	_, err := c.statusOf(ctx, id)

	return err
}

// A survivor is a node that responds during a recovery.
type survivor struct {
	request.Status

	end consensus.Position // zero if the node did not report it
}

// compare orders survivors by their logs, as an election does. The ID breaks ties, so that
// concurrent requests to different nodes choose the same base.
func (v *survivor) compare(other *survivor) int {
	return cmp.Or(cmp.Compare(v.end.Term, other.end.Term), cmp.Compare(v.end.Index, other.end.Index),
		bytes.Compare(v.Node[:], other.Node[:]))
}

// serveLogEnd handles [request.OpLogEnd].
func (c *Cluster) serveLogEnd(context.Context, segue.NodeID, *struct{}) (*request.LogEndBody, error) {
	end, err := c.raft.LogEnd()

	return (*request.LogEndBody)(&end), err
}

// clockWitnesses returns the peers whose clocks a restarted sole voter has read, and that still run. It returns false
// while a restarted node has neither looked for them nor joined.
func (c *Cluster) clockWitnesses() (running []segue.NodeID, known bool) {
	read := c.clockPeers.Load()
	if read == nil {
		return nil, !c.remembered.Formed() || c.Joined()
	}

	for _, id := range *read {
		if m, ok := c.gossip.Lookup(id); ok && m.Status.Live() {
			running = append(running, id)
		}
	}

	return running, true
}
