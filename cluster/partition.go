package cluster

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
	servers, _, err := w.c.local.Raft.Servers()
	voters, heard := 0, 0

	for _, s := range servers {
		if !s.Voter {
			continue
		}

		voters++

		m, member := t.Members[s.ID]
		if s.ID == w.c.local.ID || !member || w.c.live.Leases.InContact(&m, w.c.live.Leases.Now()) || w.c.explainsSilence(&m) {
			heard++
		}
	}

	if err != nil || heard > voters/2 || (2*heard == voters && w.hearsMostMachines(t)) {
		return false
	}

	w.c.live.Leases.ResetSilence(w.c.live.Leases.Now())

	return true
}

// explainsSilence reports whether a member has a reason not to renew its lease: it is restarting, or is sick and lets it lapse.
func (c *Cluster) explainsSilence(m *ownership.Member) bool {
	return c.rejoins(m) || c.rejoinsSlowly(m) || c.live.Profiles.Of(m).Profile.Sick != ""
}

// hearsMostMachines breaks a tie of the voters. Otherwise a leader of two would hand over to the other if that were the sick one.
func (w *work) hearsMostMachines(t *ownership.Table) bool {
	var members, heard []segue.NodeID

	for id, m := range t.Members {
		if m.Fenced {
			continue
		}

		members = append(members, id)

		if w.c.live.Leases.Leased(&m, w.c.live.Leases.Now()) {
			heard = append(heard, id)
		}
	}

	t = w.c.local.Located(t)

	return 1+len(fitness.Machines(t, w.c.local.ID, heard)) > (1+len(fitness.Machines(t, w.c.local.ID, members)))/2
}

// rejoinsSlowly reports whether gossip shows that a member has restarted, while slow disks make each request to join outlast a lease.
func (c *Cluster) rejoinsSlowly(m *ownership.Member) bool {
	return c.local.DiskAllowance() >= c.cfg.Lease && slices.ContainsFunc(c.local.Gossip.Members(), func(g gossip.Member) bool {
		return g.Node == m.Node && g.Start != m.Start && g.Status.Live()
	})
}

// resignIfUnfit transfers leadership if this leader is partially partitioned, or if it is sick and another voter is known not to be.
func (w *work) resignIfUnfit(ctx context.Context, partitioned bool) {
	if (!partitioned && !w.c.live.Profiles.Sick.Load()) || time.Since(w.handed) <= handOverEvery {
		return
	}

	heirs := w.c.heirs(partitioned)
	if !partitioned {
		heirs = w.c.lasting(heirs)
	}

	switch {
	case partitioned:
		w.c.cfg.Logger.WarnContext(ctx, "lost contact with a majority of voters; transferring leadership")
	case len(heirs) > 0:
		w.c.cfg.Logger.WarnContext(ctx, "this node is sick; transferring leadership")
	default:
		return
	}

	w.handed = time.Now()
	w.c.handOver(ctx, heirs)
}

// heirs returns the other voters that are known to be healthy, or all others if this leader is partially partitioned. Those that share
// the least with it come first.
func (c *Cluster) heirs(partitioned bool) []segue.NodeID {
	voters := c.local.VoterIDs()

	c.local.Machine.View(func(t *ownership.Table) {
		t = c.local.Located(t)
		slices.SortStableFunc(voters, func(a, b segue.NodeID) int { return int(t.Overlap(c.local.ID, a) - t.Overlap(c.local.ID, b)) })
	})

	return slices.DeleteFunc(voters, func(id segue.NodeID) bool {
		m := c.local.Member(id)
		reported := c.live.Profiles.Of(&m)

		return id == c.local.ID || (!partitioned && (reported.Inc == 0 || reported.Profile.Sick != "" || m.Suspended))
	})
}

// lasting returns the heirs that stay, followed by those that are still draining. One that has drained or withdrawn would return the
// leadership at once, and no leader would last long enough to replace it.
func (c *Cluster) lasting(heirs []segue.NodeID) []segue.NodeID {
	var staying, draining []segue.NodeID

	for _, id := range heirs {
		if m := c.local.Member(id); c.live.Profiles.Of(&m).Withdrawn {
			continue
		}

		if !c.isStopping(id) {
			staying = append(staying, id)

			continue
		}

		c.local.Machine.View(func(t *ownership.Table) {
			if membership.Needed(t, id) {
				draining = append(draining, id)
			}
		})
	}

	return append(staying, draining...)
}

// isStopping reports whether gossip shows that a node was told to stop.
func (c *Cluster) isStopping(id segue.NodeID) bool {
	return slices.ContainsFunc(c.local.Gossip.Members(), func(g gossip.Member) bool { return g.Node == id && g.Status == gossip.StatusLeaving })
}

// sickAmongHealthy reports whether this node is sick, while the healthy voters are a majority and can elect without it.
// It reads the profile anew, because a renewal that waits for a quorum delays the next report.
func (c *Cluster) sickAmongHealthy() bool {
	return c.cfg.Profile != nil && c.local.Inc() != 0 && 2*len(c.heirs(false)) > len(c.local.VoterIDs()) && c.live.ReadProfile().Sick != ""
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
func (c *Cluster) stepDownIfUnfit(ctx context.Context, term uint64) {
	var spell sickness

	sick := func() bool { return spell.overdue(c.sickAmongHealthy(), time.Now()) }
	unfit := func() bool { return sick() || c.local.Raft.Stranded(term) }

	for clock.Pause(ctx, fitnessEvery) {
		if !unfit() {
			continue
		}

		if c.canBeReplaced(ctx, sick()) && unfit() {
			c.cfg.Logger.WarnContext(ctx, "this node cannot lead or transfer leadership; stepping down", "sick", sick())
			c.local.Raft.Resign(term)

			return
		}

		clock.Pause(ctx, handOverEvery)
	}

	// Over lossy links, Raft often ends the leadership first. This node would win the next election too: its late messages make
	// the other voters refuse each other's pre-votes, but not its own.
	if !c.local.Raft.IsLeader() && c.sickAmongHealthy() {
		c.local.Raft.Resign(term)
	}
}

// canBeReplaced reports whether another voter can connect to a quorum without this leader. Unless the leader is sick, it must
// fail the same test: a fault of all nodes may have just ended.
func (c *Cluster) canBeReplaced(ctx context.Context, sick bool) bool {
	var asking sync.WaitGroup
	defer asking.Wait()

	ctx, cancel := context.WithTimeout(ctx, local.DutyTimeout)
	defer cancel()

	others := slices.DeleteFunc(c.local.VoterIDs(), func(id segue.NodeID) bool { return id == c.local.ID })
	answers := make(chan bool, len(others))

	for _, id := range others {
		asking.Go(func() {
			a, err := request.OpConnects.Ask(ctx, c.local, id, &struct{}{})
			answers <- err == nil && a.Quorum
		})
	}

	if !sick && c.connects(ctx, c.local.ID) {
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
func (c *Cluster) serveConnects(ctx context.Context, leader segue.NodeID, _ *struct{}) (*request.ConnectsBody, error) {
	return &request.ConnectsBody{Quorum: c.connects(ctx, leader)}, nil
}

// connects reports whether this node reaches a quorum of voters without another one. It does not use [local.Branch.dialRaft], which
// refuses a peer with a longer log: that peer can win an election with this node's vote.
func (c *Cluster) connects(ctx context.Context, without segue.NodeID) bool {
	return c.local.Raft.Connects(ctx, without, func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
		return c.local.Dial(ctx, id, transport.Raft)
	})
}

// handOver transfers leadership to the first of some voters that takes it.
func (c *Cluster) handOver(ctx context.Context, heirs []segue.NodeID) {
	ctx, cancel := c.local.WithCommits(ctx, local.DutyTimeout, 1)
	defer cancel()

	var err error

	for _, id := range heirs {
		err = c.local.Raft.TransferTo(ctx, id)
		if err == nil {
			return
		}
	}

	c.cfg.Logger.WarnContext(ctx, "failed to transfer leadership to another voter", "err", err)
}
