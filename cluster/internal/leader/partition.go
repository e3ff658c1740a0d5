package leader

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// handOverEvery is the interval between a partially partitioned leader's attempts to transfer leadership.
const handOverEvery = time.Second

// handOverWithin is how long a sick leader has for a transfer, before it steps down without a successor. Over slow links,
// no voter catches up within the time of a transfer, and the duties may wait for commits so long that they attempt none.
const handOverWithin = 2 * time.Second

// fitnessEvery is the interval between a leader's checks whether it should step down.
const fitnessEvery = 200 * time.Millisecond

// partlyPartitioned reports whether this leader receives lease renewals from at most half of the voters. Since it
// still has a Raft majority, the silent voters cannot all be dead: their requests fail to reach it. It must
// therefore not treat silence as death.
func (w *work) partlyPartitioned(t *ownership.Table) bool {
	servers, _, err := w.local.Raft.Servers()
	voters, heard := 0, 0

	for _, s := range servers {
		if !s.Voter {
			continue
		}

		voters++

		m, member := t.Members[s.ID]
		if s.ID == w.local.ID || !member || w.live.Leases.InContact(&m, w.live.Leases.Now()) || w.explainsSilence(&m) {
			heard++
		}
	}

	if err != nil || heard > voters/2 || (2*heard == voters && w.hearsMostMachines(t)) {
		return false
	}

	w.live.Leases.ResetSilence(w.live.Leases.Now())

	return true
}

// explainsSilence reports whether a member has a reason not to renew its lease: it is restarting, or is sick and lets it lapse.
func (s *Subsystem) explainsSilence(m *ownership.Member) bool {
	return s.rejoins(m) || s.rejoinsSlowly(m) || s.live.Profiles.Of(m).Profile.Sick != ""
}

// hearsMostMachines breaks a tie of the voters. Otherwise a leader of two would hand over to the other if that were the sick one.
func (w *work) hearsMostMachines(t *ownership.Table) bool {
	var members, heard []segue.NodeID

	for id, m := range t.Members {
		if m.Fenced {
			continue
		}

		members = append(members, id)

		if w.live.Leases.Leased(&m, w.live.Leases.Now()) {
			heard = append(heard, id)
		}
	}

	t = w.local.Located(t)

	return 1+len(fitness.Machines(t, w.local.ID, heard)) > (1+len(fitness.Machines(t, w.local.ID, members)))/2
}

// rejoinsSlowly reports whether gossip shows that a member has restarted, while slow disks make each request to join outlast a lease.
func (s *Subsystem) rejoinsSlowly(m *ownership.Member) bool {
	return s.local.DiskAllowance() >= s.cfg.Lease && slices.ContainsFunc(s.local.Gossip.Members(), func(g gossip.Member) bool {
		return g.Node == m.Node && g.Start != m.Start && g.Status.Live()
	})
}

// resignIfUnfit transfers leadership if this leader is partially partitioned, or if it is sick and another voter is known not to be.
func (w *work) resignIfUnfit(ctx context.Context, partitioned bool) {
	if (!partitioned && !w.live.Profiles.Sick.Load()) || time.Since(w.handed) <= handOverEvery {
		return
	}

	heirs := w.heirs(partitioned)
	if !partitioned {
		heirs = w.lasting(heirs)
	}

	switch {
	case partitioned:
		w.cfg.Logger.WarnContext(ctx, "lost contact with a majority of voters; transferring leadership")
	case len(heirs) > 0:
		w.cfg.Logger.WarnContext(ctx, "this node is sick; transferring leadership")
	default:
		return
	}

	w.handed = time.Now()
	w.handOver(ctx, heirs)
}

// heirs returns the other voters that are known to be healthy, or all others if this leader is partially partitioned. Those that share
// the least with it come first.
func (s *Subsystem) heirs(partitioned bool) []segue.NodeID {
	voters := s.local.VoterIDs()

	s.local.Machine.View(func(t *ownership.Table) {
		t = s.local.Located(t)
		slices.SortStableFunc(voters, func(a, b segue.NodeID) int { return int(t.Overlap(s.local.ID, a) - t.Overlap(s.local.ID, b)) })
	})

	return slices.DeleteFunc(voters, func(id segue.NodeID) bool {
		m := s.local.Member(id)
		reported := s.live.Profiles.Of(&m)

		return id == s.local.ID || (!partitioned && (reported.Inc == 0 || reported.Profile.Sick != "" || m.Suspended))
	})
}

// lasting returns the heirs that stay, followed by those that are still draining. One that has drained or withdrawn would return the
// leadership at once, and no leader would last long enough to replace it.
func (s *Subsystem) lasting(heirs []segue.NodeID) []segue.NodeID {
	var staying, draining []segue.NodeID

	for _, id := range heirs {
		if m := s.local.Member(id); s.live.Profiles.Of(&m).Withdrawn {
			continue
		}

		if !s.isStopping(id) {
			staying = append(staying, id)

			continue
		}

		s.local.Machine.View(func(t *ownership.Table) {
			if membership.Needed(t, id) {
				draining = append(draining, id)
			}
		})
	}

	return append(staying, draining...)
}

// isStopping reports whether gossip shows that a node was told to stop.
func (s *Subsystem) isStopping(id segue.NodeID) bool {
	return slices.ContainsFunc(s.local.Gossip.Members(), func(g gossip.Member) bool {
		return g.Node == id && g.Status == gossip.StatusLeaving
	})
}

// sickAmongHealthy reports whether this node is sick, while the healthy voters are a majority and can elect without it.
// It reads the profile anew, because a renewal that waits for a quorum delays the next report.
func (s *Subsystem) sickAmongHealthy() bool {
	return s.cfg.Profile != nil && s.local.Inc() != 0 && 2*len(s.heirs(false)) > len(s.local.VoterIDs()) && s.live.ReadProfile().Sick != ""
}

// A sickness measures how long a leader has been sick without interruption.
type sickness struct{ since time.Time }

// overdue records whether the leader is sick now, and reports whether its time for a transfer has passed.
func (s *sickness) overdue(sick bool, now time.Time) bool {
	switch {
	case !sick:
		s.since = time.Time{}
	case s.since.IsZero():
		s.since = now
	}

	return sick && now.Sub(s.since) >= handOverWithin
}

// stepDownIfUnfit ends a leadership that cannot be transferred, if another voter could do better. A leader that cannot
// connect may still send heartbeats on old connections, which prevent an election. It runs beside the duties, which then wait
// for commits, and returns when it has stepped down or ctx is done.
func (s *Subsystem) stepDownIfUnfit(ctx context.Context, term uint64) {
	var spell sickness

	sick := func() bool { return spell.overdue(s.sickAmongHealthy(), time.Now()) }
	unfit := func() bool { return sick() || s.local.Raft.Stranded(term) }

	for clock.Pause(ctx, fitnessEvery) {
		if !unfit() {
			continue
		}

		if s.canBeReplaced(ctx, sick()) && unfit() {
			s.cfg.Logger.WarnContext(ctx, "this node cannot lead or transfer leadership; stepping down", "sick", sick())
			s.local.Raft.Resign(term)

			return
		}

		clock.Pause(ctx, handOverEvery)
	}

	// Over lossy links, Raft often ends the leadership first. This node would win the next election too: its late messages make
	// the other voters refuse each other's pre-votes, but not its own.
	if !s.local.Raft.IsLeader() && s.sickAmongHealthy() {
		s.local.Raft.Resign(term)
	}
}

// canBeReplaced reports whether another voter can connect to a quorum without this leader. Unless the leader is sick, it must
// fail the same test: a fault of all nodes may have just ended.
func (s *Subsystem) canBeReplaced(ctx context.Context, sick bool) bool {
	var asking sync.WaitGroup
	defer asking.Wait()

	ctx, cancel := context.WithTimeout(ctx, local.DutyTimeout)
	defer cancel()

	others := slices.DeleteFunc(s.local.VoterIDs(), func(id segue.NodeID) bool { return id == s.local.ID })
	answers := make(chan bool, len(others))

	for _, id := range others {
		asking.Go(func() {
			a, err := request.OpConnects.Ask(ctx, s.local, id, &struct{}{})
			answers <- err == nil && a.Quorum
		})
	}

	if !sick && s.connects(ctx, s.local.ID) {
		return false
	}

	for range others {
		if <-answers {
			return true
		}
	}

	return false
}

// serveConnects handles [request.OpConnects].
func (s *Subsystem) serveConnects(ctx context.Context, leader segue.NodeID, _ *struct{}) (*request.ConnectsBody, error) {
	return &request.ConnectsBody{Quorum: s.connects(ctx, leader)}, nil
}

// connects reports whether this node reaches a quorum of voters without another one. It does not use [local.Branch.dialRaft], which
// refuses a peer with a longer log: that peer can win an election with this node's vote.
func (s *Subsystem) connects(ctx context.Context, without segue.NodeID) bool {
	return s.local.Raft.Connects(ctx, without, func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
		return s.local.Dial(ctx, id, transport.Raft)
	})
}

// handOver transfers leadership to the first of some voters that takes it.
func (s *Subsystem) handOver(ctx context.Context, heirs []segue.NodeID) {
	ctx, cancel := s.local.WithCommits(ctx, local.DutyTimeout, 1)
	defer cancel()

	var err error

	for _, id := range heirs {
		err = s.local.Raft.TransferTo(ctx, id)
		if err == nil {
			return
		}
	}

	s.cfg.Logger.WarnContext(ctx, "failed to transfer leadership to another voter", "err", err)
}
