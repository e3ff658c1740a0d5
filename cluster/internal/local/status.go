package local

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
	"github.com/segue-cluster/segue/internal/wire"
)

// serveStatus handles [request.OpStatus].
func (n *Node) serveStatus(context.Context, segue.NodeID, *struct{}) (*request.Status, error) {
	return new(n.Status()), nil
}

// Status returns this node's status.
func (n *Node) Status() request.Status {
	id, generation := n.Cluster()
	p := n.Raft.Progress()
	leader, _ := n.Raft.Leader()

	s := request.Status{
		Node: n.ID, Name: n.cfg.Name.String(), Start: n.Start, Cluster: id, Generation: generation,
		Virgin: !n.Raft.HasState(), Expect: uint8(n.cfg.Expect),
		Leader: leader, Applied: p.Applied, Term: p.Term, Config: p.ConfigIndex, Contact: -1, Time: n.cfg.Time.Read(),
		Founder: n.Promise.Founder(), SlowestWrite: n.Disks.Reported(), Written: p.LastIndex,
	}
	if leader == n.ID {
		s.SlowestWrite = max(s.SlowestWrite, n.Disks.Slowest.Load())
	}

	n.Machine.View(func(t *ownership.Table) { s.Table = t.Index })

	if !p.LastContact.IsZero() {
		s.Contact = time.Since(p.LastContact).Milliseconds()
	}

	return s
}

// StatusOf asks a node for its status, and records the reading of its clock.
func (n *Node) StatusOf(ctx context.Context, id segue.NodeID) (request.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()

	sent := n.cfg.Clock()

	s, err := request.OpStatus.Ask(ctx, n, id, &struct{}{})
	if err == nil {
		n.cfg.Time.Observe(id, s.Time, sent)
	}

	if s.Leader == id && !n.Joined() { // a member learns it with its lease
		n.Disks.Slowest.Store(s.SlowestWrite)
	}

	return s, err
}

// FindLeader returns the leader known to the local Raft instance, or else to a peer.
func (n *Node) FindLeader(ctx context.Context) (segue.NodeID, error) {
	if id, ok := n.Raft.Leader(); ok {
		return id, nil
	}

	var why error = segue.ErrNoLeader

	for _, m := range n.Gossip.Members() {
		if m.Self || !m.Status.Live() || m.Meta.Flags.Has(gossip.FlagVirgin) {
			continue
		}

		s, err := n.StatusOf(ctx, m.Node)
		if err == nil && !s.Leader.IsZero() && !n.Branch.Excludes(s.Start) {
			return s.Leader, nil
		}

		if err != nil { // drop err's code, which concerns the peer but could make enter give up
			why = fmt.Errorf("%s was discovered but is not responding; check that this node can reach its data port: %s",
				m.Name, err.Error())
		}
	}

	return segue.NodeID{}, why
}

// A Survivor is a node that responds during a recovery.
type Survivor struct {
	request.Status

	End consensus.Position // zero if the node did not report it
}

// Compare orders survivors by their logs, as an election does. The ID breaks ties, so that
// concurrent requests to different nodes choose the same base.
func (v *Survivor) Compare(other *Survivor) int {
	return cmp.Or(cmp.Compare(v.End.Term, other.End.Term), cmp.Compare(v.End.Index, other.End.Index),
		bytes.Compare(v.Node[:], other.Node[:]))
}

// ServeLogEnd handles [request.OpLogEnd].
func (n *Node) ServeLogEnd(context.Context, segue.NodeID, *struct{}) (*request.LogEndBody, error) {
	end, err := n.Raft.LogEnd()

	return (*request.LogEndBody)(&end), err
}

// ClockWitnesses returns the peers whose clocks a restarted sole voter has read, and that still run. It returns false
// while a restarted node has neither looked for them nor joined.
func (n *Node) ClockWitnesses() (running []segue.NodeID, known bool) {
	read := n.ClockPeers.Load()
	if read == nil {
		return nil, !n.Remembered.Formed() || n.Joined()
	}

	for _, id := range *read {
		if m, ok := n.Gossip.Lookup(id); ok && m.Status.Live() {
			running = append(running, id)
		}
	}

	return running, true
}

// Control handles a control request from another node. It may block until ctx is done. Errors
// are encoded in the response.
func (n *Node) Control(ctx context.Context, from segue.NodeID, body []byte) []byte {
	a := n.Mux.Serve(ctx, from, body)
	if a.Code != "" {
		a.Leader, _ = n.Raft.Leader()
	}

	b, _ := wire.Marshal(&a) // its types always encode

	return b
}

// RoundTrip implements [request.Carrier].
func (n *Node) RoundTrip(ctx context.Context, node segue.NodeID, body []byte) ([]byte, error) {
	if node == n.ID {
		return n.Control(ctx, node, body), nil
	}

	t, answer, err := n.Peers.Do(ctx, time.Time{}, node, wire.Request, body)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", node, err)
	}

	if t != wire.Answer {
		return nil, fmt.Errorf("node %s responded %s: %w", node, t, segue.ErrUnsupported)
	}

	return answer, nil
}
