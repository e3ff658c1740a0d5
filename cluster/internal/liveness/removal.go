package liveness

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	removalEvery = time.Second     // interval between checks for a leader
	removalAfter = 4 * time.Second // time without a leader before peers are asked; longer than an election
)

// watchRemoval detects that this node was fenced during a partition. The log cannot show that, because a node
// removed from Raft's configuration receives no more entries. After removalAfter without a leader, it therefore
// finds the leader through its peers and asks. While a leader is known, lease renewals reveal a fence.
func (s *Subsystem) watchRemoval(ctx context.Context) {
	last := time.Now()

	for clock.Pause(ctx, removalEvery) {
		if _, led := s.local.Raft.Leader(); led || !s.local.Joined() || s.local.Stop.Load().MayBeGone() {
			last = time.Now()
		}

		if time.Since(last) < removalAfter {
			continue
		}

		if s.removed(s.stillMember(ctx)) {
			return
		}
	}
}

// removed stops this node, and reports true, if err is the leader's response that it was fenced.
func (s *Subsystem) removed(err error) bool {
	answer, ok := errors.AsType[*request.RemoteError](err)
	if !ok || !errors.Is(answer, segue.ErrFenced) || s.local.Stop.Load().MayBeGone() {
		return false
	}

	s.local.Fail(fmt.Errorf("node %s, incarnation %d, was fenced by the cluster while it was partitioned: %w",
		s.local.ID, s.local.Inc(), segue.ErrFenced))

	return true
}

// stillMember asks the leader whether this node is a member. Only an error that matches [segue.ErrFenced] means
// that it is not.
func (s *Subsystem) stillMember(ctx context.Context) error {
	ctx, cancel := s.local.WithCommits(ctx, 5*local.AskTimeout, 1)
	defer cancel()

	leader, err := s.local.FindLeader(ctx)
	if err != nil {
		return err
	}

	return request.OpMember.Tell(ctx, s.local, leader, &request.NodeBody{Node: s.local.ID, Inc: s.local.Inc()})
}

// member returns an error that matches [segue.ErrFenced] if an incarnation is not a live member. It runs on the
// leader.
func (s *Subsystem) member(ctx context.Context, _ segue.NodeID, b *request.NodeBody) error {
	if err := s.ConfirmTable(ctx); err != nil {
		return err
	}

	live := false
	s.local.Machine.View(func(t *ownership.Table) { live = t.Live(b.Node, b.Inc) })
	if !live {
		return fmt.Errorf("node %s, incarnation %d: %w", b.Node, b.Inc, segue.ErrFenced)
	}

	return nil
}

// SilentPartner names a silent node that has an open handoff with m. Even without a lease, the source of a handoff
// answers calls to the processes that it has cut over, until it has been silent for fenceAfter.
func (l *Leases) SilentPartner(m *ownership.Member, length, fenceAfter time.Duration) (name string, found bool) {
	if silent, _ := l.Silence(m, l.Now()); silent >= fenceAfter || l.Dead(m) {
		return "", false
	}

	l.view(func(t *ownership.Table) {
		for _, row := range t.All() {
			s := row.Session
			if s.Pair || (s.FromInc != m.Inc && s.ToInc != m.Inc) || !t.Live(s.From, s.FromInc) || !t.Live(s.To, s.ToInc) {
				continue
			}

			partner := t.Members[s.From]
			if s.From == m.Node {
				partner = t.Members[s.To]
			}

			// The partner must also have renewed recently, because if it was cut off together with m, its lease can
			// outlast m's.
			if !l.Leased(&partner, l.Now()) || !l.RenewedSince(&partner, l.Now()-int64(length/2)) {
				name, found = partner.Name, true
			}
		}
	})

	return name, found
}
