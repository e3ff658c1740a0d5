package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

// serversTimeout is how long nodes have to report their progress.
const serversTimeout = time.Second

// A ServerView is a node in the Raft configuration, with its own status report.
type ServerView struct {
	ID    segue.NodeID
	Voter bool
	// Answers reports whether the node responded. If not, the fields below are zero.
	Answers bool
	Applied uint64        // index of the last entry that it has applied
	Term    uint64        // its election term
	Contact time.Duration // since its last contact with the leader; negative for never
}

// Servers asks every node in the Raft configuration for its progress, waiting up to a second.
// It works without a leader.
func (c *Cluster) Servers(ctx context.Context) ([]ServerView, error) {
	servers, _, err := c.local.Raft.Servers()
	if err != nil {
		return nil, fmt.Errorf("servers: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, serversTimeout)
	defer cancel()

	views := make([]ServerView, len(servers))

	var wg sync.WaitGroup

	for i, s := range servers {
		views[i] = ServerView{ID: s.ID, Voter: s.Voter}

		wg.Go(func() {
			if status, err := c.local.StatusOf(ctx, s.ID); err == nil && status.Node == s.ID {
				v := &views[i]
				v.Answers = true
				v.Applied = status.Applied
				v.Term = status.Term
				v.Contact = time.Duration(status.Contact) * time.Millisecond
			}
		})
	}

	wg.Wait()

	return views, nil
}

// Wanted returns the target number of voters.
func (c *Cluster) Wanted() (n int) {
	c.local.Machine.View(func(t *ownership.Table) { n = voters.Wanted(t, c.cfg.GrowVoters) })

	return n
}

// TransferLeader transfers leadership to a voter, or to any other voter if to is zero. It
// returns when this node sees the new leader. A nonvoter is refused with [segue.ErrRefused].
func (c *Cluster) TransferLeader(ctx context.Context, to segue.NodeID) error {
	before, led := c.local.Raft.Leader()
	if !led {
		return segue.ErrNoLeader
	}

	if err := request.OpTransfer.Tell(ctx, c.local, before, &request.NodeBody{Node: to}); err != nil {
		return fmt.Errorf("transfer leadership: %w", err)
	}

	for {
		changed := c.local.Raft.LeaderChanged()
		if now, led := c.local.Raft.Leader(); led && (now == to || (to.IsZero() && now != before)) {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("transfer leadership: %w: %w", segue.ErrOutcomeUnknown, context.Cause(ctx))
		}
	}
}

// transfer handles [Cluster.TransferLeader] on the leader.
func (c *Cluster) transfer(ctx context.Context, _ segue.NodeID, to *request.NodeBody) error {
	if !to.Node.IsZero() {
		return c.local.Raft.TransferTo(ctx, to.Node)
	}

	servers, err := c.Servers(ctx)
	if err != nil {
		return err
	}

	successors := slices.DeleteFunc(servers, func(s ServerView) bool { return !s.Voter || !s.Answers || s.ID == c.local.ID })
	if len(successors) == 0 {
		return fmt.Errorf("no other voter is reachable: %w", segue.ErrRefused)
	}

	best := slices.MaxFunc(successors, func(a, b ServerView) int { return int(a.Applied) - int(b.Applied) })

	// Retry while the successor lacks the latest entries.
	for {
		err := c.local.Raft.TransferTo(ctx, best.ID)
		if !errors.Is(err, segue.ErrRetry) || !c.local.Raft.IsLeader() || !clock.Pause(ctx, local.RetryPause) {
			return err
		}
	}
}

// RemoveServer removes a fenced node from the Raft configuration, where it otherwise keeps its
// vote in case it returns with its log. A member that is not fenced is refused with
// [segue.ErrRefused].
func (c *Cluster) RemoveServer(ctx context.Context, node segue.NodeID) error {
	for {
		gone := false

		err := error(segue.ErrNoLeader)
		if leader, led := c.local.Raft.Leader(); led {
			gone, err = request.OpRemove.Ask(ctx, c.local, leader, &request.NodeBody{Node: node})
		}

		switch {
		case err != nil && !errors.Is(err, segue.ErrNoLeader) && !errors.Is(err, segue.ErrRetry):
			return fmt.Errorf("remove node %s: %w", node, err)
		case err == nil && gone && !c.local.InRaft(node):
			return nil
		}

		if !clock.Pause(ctx, local.RetryPause) {
			return fmt.Errorf("remove node %s: %w: %w", node, segue.ErrOutcomeUnknown, errors.Join(err, context.Cause(ctx)))
		}
	}
}

// remove handles [Cluster.RemoveServer] on the leader. It records the node as leaving, and reports whether it is
// out of Raft's configuration yet.
func (c *Cluster) remove(_ context.Context, _ segue.NodeID, b *request.NodeBody) (*bool, error) {
	if !c.live.LeadsWithLog() {
		return nil, segue.ErrNoLeader
	}

	var (
		m     ownership.Member
		known bool
	)

	c.local.Machine.View(func(t *ownership.Table) { m, known = t.Members[b.Node] })

	if known && !m.Fenced {
		return nil, fmt.Errorf("%s is an active member: stop it, and it leaves automatically: %w", m.Name, segue.ErrRefused)
	}

	gone := !c.local.InRaft(b.Node)

	c.leaveMu.Lock()
	defer c.leaveMu.Unlock()

	if _, asked := c.leaving[b.Node]; !asked && !gone {
		c.leaving[b.Node] = time.Now()
	}

	return &gone, nil
}
