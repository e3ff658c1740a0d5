package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// The wire format of [OpLeave].
type (
	// A LeaveRequest names the incarnation that must leave, so that a node that has restarted since then stays.
	LeaveRequest struct {
		Inc segue.Incarnation `msgpack:"i"`
	}
	// LeaveResponse confirms that the drain begins.
	LeaveResponse struct{}
)

// OpLeave makes a node drain and stop.
const OpLeave = peer.Op[LeaveRequest, LeaveResponse](peer.MethodLeave)

// Leave implements [httpapi.AdminBackend].
func (b *Backend) Leave(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	m, err := b.member(ctx, node)
	if err != nil {
		return m, err
	}

	_, _, led := b.Cluster.Leader()

	switch {
	case m.Incarnation == 0 || m.Status == admin.StatusFenced:
		return m, fmt.Errorf("%s is not a member: %w", m.Node, segue.ErrRefused)
	case !led:
		return m, fmt.Errorf("%s cannot hand off its shards: %w", m.Node, segue.ErrNoLeader)
	case m.Hosting && b.hostsBeside(node) == 0:
		return m, fmt.Errorf("no other node can take the state of %s, so it would be lost; to stop the whole cluster, send SIGTERM "+
			"to all nodes: %w",
			m.Node, segue.ErrRefused)
	}

	_, err = OpLeave.Ask(ctx, b.Peers, node, &LeaveRequest{m.Incarnation})
	if err != nil {
		return m, err
	}

	err = b.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Members[node].Inc != m.Incarnation || t.Members[node].Draining })
	if node == b.Cluster.ID() && errors.Is(err, segue.ErrStopping) {
		return m, nil // this node has left before its own table showed the drain
	}

	if err != nil {
		return m, fmt.Errorf("leave: %w: %w", segue.ErrOutcomeUnknown, err)
	}

	if now, err := b.member(ctx, node); err == nil {
		return now, nil
	}

	return m, nil // the node has left already
}

// hostsBeside returns how many other nodes could take the shards of node.
func (b *Backend) hostsBeside(node segue.NodeID) int {
	n := 0

	b.Cluster.Table(func(t *ownership.Table) {
		for _, id := range placement.Hosts(t, placement.Any) {
			if id != node {
				n++
			}
		}
	})

	return n
}

// ForceLeave implements [httpapi.AdminBackend].
func (b *Backend) ForceLeave(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	before, err := b.member(ctx, node)
	if err != nil {
		return admin.Member{}, err
	}

	if err := b.Cluster.ForceLeave(ctx, node); err != nil {
		return admin.Member{}, err
	}

	if after, err := b.member(ctx, node); err == nil {
		return after, nil
	}

	return before, nil // the node is no longer listed
}

// Drain implements [httpapi.AdminBackend].
func (b *Backend) Drain(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.drain(ctx, node, true)
}

// Undrain implements [httpapi.AdminBackend].
func (b *Backend) Undrain(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	if m, err := b.member(ctx, node); err == nil && (m.Status == admin.StatusLeaving || m.Status == admin.StatusFenced) {
		return m, fmt.Errorf("%s is stopping and cannot take shards: restart it: %w", m.Node, segue.ErrRefused)
	}

	return b.drain(ctx, node, false)
}

func (b *Backend) drain(ctx context.Context, node segue.NodeID, on bool) (admin.Member, error) {
	cmd := ownership.Drain{Node: node, On: on}

	b.Cluster.Table(func(t *ownership.Table) { cmd.Inc = t.Members[node].Inc })

	switch {
	case cmd.Inc == 0:
		return admin.Member{}, fmt.Errorf("node %s is not a member: %w", node, segue.ErrNotFound)
	case on && b.hostsBeside(node) == 0:
		return admin.Member{}, fmt.Errorf("no other node can take the shards of node %s: %w", node, segue.ErrRefused)
	}

	r, err := b.Cluster.Propose(ctx, cmd)
	err = errors.Join(err, r.Err())
	if err != nil {
		return admin.Member{}, err
	}

	err = b.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Members[node].Draining == on })
	if err != nil {
		return admin.Member{}, fmt.Errorf("drain: %w: %w", segue.ErrOutcomeUnknown, err)
	}

	return b.member(ctx, node)
}
