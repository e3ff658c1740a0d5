package joinleave

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// resignTimeout bounds [Subsystem.Resign]. It exceeds the time for which a leaving voter
// waits for its replacement to catch up.
const resignTimeout = 12 * time.Second

// Remaining counts the other members that are not known to be stopping or draining, and
// those of them that host processes. Unreachable members count until they are fenced. Hosts that [local.Config].Heirs
// excludes do not count.
func (s *Subsystem) Remaining() (members, hosts int) {
	stopping := map[uint64]bool{}
	for _, g := range s.local.Gossip.Members() {
		stopping[g.Start] = g.Meta.Flags.Has(gossip.FlagStopping)
	}

	s.viewLatest(func(t *ownership.Table) {
		record := rights.Read(t)

		for id, m := range t.Members {
			if id == s.local.ID || m.Fenced || m.Draining || stopping[m.Start] {
				continue
			}

			heir := s.cfg.Heirs == nil || record.Of(&m).Heir >= s.cfg.Heirs() || m.Release == s.cfg.Name.Release

			// If this node's disk keeps the state, its restart must not depend on the votes of nodes that may be deleted.
			if heir || s.cfg.Storage == ownership.StorageShared {
				members++
			}

			if heir && m.Hosting {
				hosts++
			}
		}
	})

	return members, hosts
}

// StrandsMembers reports whether this stopping node still has a vote without which the members that stay have no
// quorum. Unresponsive members that it fenced as the leader during its stop count as staying: they may be running,
// with this node partitioned from them.
//
// A sole voter commits a promotion alone. A nonvoter that failed to resign may therefore have a vote and not know it.
func (s *Subsystem) StrandsMembers() bool {
	servers, _, err := s.local.Raft.Servers()
	voters, others := 0, 0

	for _, server := range servers {
		if server.Voter {
			voters++
		}

		if server.Voter && server.ID != s.local.ID && !s.local.Member(server.ID).Fenced {
			others++
		}
	}

	members, _ := s.Remaining()
	stop := s.local.Stop.Load() // after the count, because a cut-off is recorded before its fence

	needed := others <= voters/2 && s.local.Votes(s.local.ID) && !stop.VoteReleased()
	mayBeNeeded := voters == 1 && s.local.InRaft(s.local.ID) && stop.ResignFailed()

	return err == nil && (needed || mayBeNeeded) && (members > 0 || stop.CutOff())
}

// Resign ends a stop for which [Subsystem.Leave] failed. It passes this node's vote on, and
// tells the leader to reserve the node's shards if it stops with a checkpoint, or else
// to reassign them. The node must have stopped serving. If no member remains, or it has
// not rejoined, it keeps its vote for its next start.
func (s *Subsystem) Resign(ctx context.Context) error {
	s.local.Stop.Apply(stopstate.Resign)

	ctx, cancel := s.local.WithCommits(ctx, resignTimeout, 2*ownership.MaxVoters) // all voters may need a replacement
	defer cancel()

	for led := time.Now(); ; {
		if members, _ := s.Remaining(); members == 0 || !s.local.Joined() {
			return nil
		}

		leader, err := s.local.FindLeader(ctx)
		if err == nil {
			err = s.resignTo(ctx, leader)
			led = time.Now() // the request may have waited for several commits
		}

		if err == nil {
			return nil
		}

		if time.Since(led) > s.local.ElectionLimit() || !clock.Pause(ctx, leaveEvery) {
			s.local.Stop.Apply(stopstate.ResignFailed)

			return fmt.Errorf("resign: %w", err)
		}
	}
}

func (s *Subsystem) resignTo(ctx context.Context, leader segue.NodeID) error {
	ctx, cancel := s.local.WithCommits(ctx, local.AskTimeout, local.FenceCommits)
	defer cancel()

	self := &request.NodeBody{Node: s.local.ID, Inc: s.local.Inc(), Start: s.local.Start}

	switch r, err := request.OpResign.Ask(ctx, s.local, leader, self); {
	case err != nil:
		return err
	case !r.Gone:
		return errors.New(r.Why)
	default:
		s.local.Stop.Apply(stopstate.VoteReleased)
	}

	// Renew the lease to report this node's process counts, which a new leader may lack and needs to record a
	// loss. A suspended node gets no lease.
	err := request.OpRenew.Tell(ctx, s.local, leader, s.live.Renewal(ctx))
	if err != nil && !errors.Is(err, segue.ErrFenced) && (!errors.Is(err, segue.ErrRetry) || !s.local.Stop.Load().Withdrawn()) {
		return err
	}

	if s.local.Stop.Load().Returns() {
		return s.live.ReportCheckpoint(ctx, leader, self)
	}

	return request.OpCertify.Tell(ctx, s.local, leader, self)
}
