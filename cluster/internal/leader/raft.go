package leader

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
func (s *Subsystem) Servers(ctx context.Context) ([]ServerView, error) {
	servers, _, err := s.local.Raft.Servers()
	if err != nil {
		return nil, fmt.Errorf("servers: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, serversTimeout)
	defer cancel()

	views := make([]ServerView, len(servers))

	var wg sync.WaitGroup

	for i, server := range servers {
		views[i] = ServerView{ID: server.ID, Voter: server.Voter}

		wg.Go(func() {
			if status, err := s.local.StatusOf(ctx, server.ID); err == nil && status.Node == server.ID {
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
func (s *Subsystem) Wanted() (n int) {
	s.local.Machine.View(func(t *ownership.Table) { n = voters.Wanted(t, s.cfg.GrowVoters) })

	return n
}

// TransferLeader transfers leadership to a voter, or to any other voter if to is zero. It
// returns when this node sees the new leader. A nonvoter is refused with [segue.ErrRefused].
func (s *Subsystem) TransferLeader(ctx context.Context, to segue.NodeID) error {
	before, led := s.local.Raft.Leader()
	if !led {
		return segue.ErrNoLeader
	}

	if err := request.OpTransfer.Tell(ctx, s.local, before, &request.NodeBody{Node: to}); err != nil {
		return fmt.Errorf("transfer leadership: %w", err)
	}

	for {
		changed := s.local.Raft.LeaderChanged()
		if now, led := s.local.Raft.Leader(); led && (now == to || (to.IsZero() && now != before)) {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("transfer leadership: %w: %w", segue.ErrOutcomeUnknown, context.Cause(ctx))
		}
	}
}

// transfer handles [Subsystem.TransferLeader] on the leader.
func (s *Subsystem) transfer(ctx context.Context, _ segue.NodeID, to *request.NodeBody) error {
	if !to.Node.IsZero() {
		return s.local.Raft.TransferTo(ctx, to.Node)
	}

	servers, err := s.Servers(ctx)
	if err != nil {
		return err
	}

	successors := slices.DeleteFunc(servers, func(v ServerView) bool { return !v.Voter || !v.Answers || v.ID == s.local.ID })
	if len(successors) == 0 {
		return fmt.Errorf("no other voter is reachable: %w", segue.ErrRefused)
	}

	best := slices.MaxFunc(successors, func(a, b ServerView) int { return int(a.Applied) - int(b.Applied) })

	// Retry while the successor lacks the latest entries.
	for {
		err := s.local.Raft.TransferTo(ctx, best.ID)
		if !errors.Is(err, segue.ErrRetry) || !s.local.Raft.IsLeader() || !clock.Pause(ctx, local.RetryPause) {
			return err
		}
	}
}

// RemoveServer removes a fenced node from the Raft configuration, where it otherwise keeps its
// vote in case it returns with its log. A member that is not fenced is refused with
// [segue.ErrRefused].
func (s *Subsystem) RemoveServer(ctx context.Context, node segue.NodeID) error {
	for {
		gone := false

		err := error(segue.ErrNoLeader)
		if leader, led := s.local.Raft.Leader(); led {
			gone, err = request.OpRemove.Ask(ctx, s.local, leader, &request.NodeBody{Node: node})
		}

		switch {
		case err != nil && !errors.Is(err, segue.ErrNoLeader) && !errors.Is(err, segue.ErrRetry):
			return fmt.Errorf("remove node %s: %w", node, err)
		case err == nil && gone && !s.local.InRaft(node):
			return nil
		}

		if !clock.Pause(ctx, local.RetryPause) {
			return fmt.Errorf("remove node %s: %w: %w", node, segue.ErrOutcomeUnknown, errors.Join(err, context.Cause(ctx)))
		}
	}
}

// remove handles [Subsystem.RemoveServer] on the leader. It records the node as leaving, and reports whether it is
// out of Raft's configuration yet.
func (s *Subsystem) remove(_ context.Context, _ segue.NodeID, b *request.NodeBody) (*bool, error) {
	if !s.live.LeadsWithLog() {
		return nil, segue.ErrNoLeader
	}

	var (
		m     ownership.Member
		known bool
	)

	s.local.Machine.View(func(t *ownership.Table) { m, known = t.Members[b.Node] })

	if known && !m.Fenced {
		return nil, fmt.Errorf("%s is an active member: stop it, and it leaves automatically: %w", m.Name, segue.ErrRefused)
	}

	gone := !s.local.InRaft(b.Node)

	s.leaveMu.Lock()
	defer s.leaveMu.Unlock()

	if _, asked := s.leaving[b.Node]; !asked && !gone {
		s.leaving[b.Node] = time.Now()
	}

	return &gone, nil
}
