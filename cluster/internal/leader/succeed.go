package leader

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// freshAfter is how many times a shard's assigned mirror must renew its lease after the owner was fenced, before
// the mirror's profile is known to be newer than the fence. A node reports its profile before each renewal, but
// the first renewal may have begun before the fence.
const freshAfter = 2

// An orphanWatch is what a leader has observed of a shard since its owner stopped serving.
type orphanWatch struct {
	epoch segue.Epoch
	ended bool // the owner is fenced, or its node has joined as a new incarnation
	since time.Time

	former segue.Incarnation // the shard's former mirror

	mirror   segue.Incarnation // the assigned mirror
	renewals int               // lease renewals by that mirror
	counted  int64             // when the last renewal was counted, by Config.Clock
}

// succeed decides which unresponsive members to fence, and which nodes take over the shards whose owners no longer
// serve.
func (w *work) succeed(t *ownership.Table) succession.Decision {
	shards, expired := w.observeOrphans(t), map[segue.NodeID]string{}

	for id, m := range t.Members {
		if m.Fenced || id == w.local.ID {
			continue
		}

		if reason, ok := w.live.Leases.RevokeToFence(&m, w.cfg.FenceAfter, w.live.Leases.Now()); ok {
			expired[id] = reason
		}
	}

	if len(shards) == 0 && len(expired) == 0 {
		return succession.Decision{}
	}

	ev := w.live.Evidence(t)
	ev.Shards = shards

	for id, m := range t.Members {
		if id == w.local.ID || w.cfg.NoEarlyFence || !succession.FencesEarly(t, ev, &m) {
			continue
		}

		if reason, ok := w.live.Leases.RevokeToFence(&m, w.cfg.Lease, w.live.Leases.Now()); ok {
			expired[id] = reason + "; its state is in the shared store"
		}
	}

	for id, reason := range expired {
		known := ev.Members[id]
		known.Expired = reason
		ev.Members[id] = known
	}

	d := succession.Decide(t, ev)
	w.note(t, ev, &d)

	return d
}

// note records the members whose shards d reserves for their return, and logs the decision.
func (w *work) note(t *ownership.Table, ev *succession.Evidence, d *succession.Decision) {
	for _, id := range d.Reserved {
		w.live.Absences.Update(t, id, func(a *liveness.Absence) { a.Reserved = true })
	}

	// A stopping leader records that it is about to fence a member that may still be running. It does so before
	// proposing any command: the first can leave no host to drain to, which ends this node's drain, and its
	// shutdown then reads the record to learn whether it strands members.
	for id, known := range ev.Members {
		ended := known.Stopping || known.Checkpointed || known.Crashed || known.Abandoned || t.Members[id].Fenced
		if known.Expired != "" && !ended {
			w.local.Stop.Apply(stopstate.CutOff)
		}
	}

	for _, cmd := range d.Fences {
		fence, ok := cmd.(ownership.Fence)
		if !ok {
			continue
		}

		if m := t.Members[fence.Node]; slices.Contains(d.Reserved, m.Node) {
			w.logReservation(&m, fence.Reason)
		} else {
			w.cfg.Logger.Warn("fencing a node", "node", m.Name, "id", m.Node, "incarnation", m.Inc, "because", fence.Reason)
		}
	}

	if len(d.Blocked) == 0 {
		return
	}

	if s := t.At(d.Blocked[0]); w.blocked != s.Session.ID {
		w.blocked = s.Session.ID
		w.cfg.Logger.Warn("an open handoff keeps a durable shard from returning to its owner; restart the target",
			"shard", d.Blocked[0], "target", t.Members[s.Session.To].Name)
	}
}

// observeOrphans returns the evidence about the shards whose owner may not serve.
func (w *work) observeOrphans(t *ownership.Table) map[segue.ShardID]succession.Shard {
	shards, leases := map[segue.ShardID]succession.Shard{}, w.live.Leases

	for id, s := range t.All() {
		if s.Owner.IsZero() || t.Serves(s.Owner, s.OwnerInc) {
			continue
		}

		o, mirror := w.orphans[id], t.Members[s.AssignedMirror]
		former := w.local.Machine.FormerMirror(id)

		if ended := !t.Live(s.Owner, s.OwnerInc); o.epoch != s.Epoch || o.ended != ended || o.former != former.Inc {
			o = orphanWatch{epoch: s.Epoch, ended: ended, since: time.Now(), former: former.Inc}
		}

		switch {
		case o.mirror != mirror.Inc:
			o.mirror = mirror.Inc
			o.renewals = 0
			o.counted = leases.Now()
		case leases.RenewedSince(&mirror, o.counted):
			o.renewals, o.counted = o.renewals+1, leases.Now()
		}

		known := succession.Shard{
			Storage: w.local.Machine.OwnerStorage(s), Processes: leases.Reports.Count(id), Unused: w.local.Machine.Usage(id).Unused,
			Orphaned: time.Since(o.since), ProfileFresh: o.renewals >= freshAfter,
		}

		if former.OwnerInc == s.OwnerInc && !former.Resumed {
			known.FormerMirror, known.PartialMirror = former.Node, former.Partial
		}

		w.orphans[id], shards[id] = o, known
	}

	return shards
}
