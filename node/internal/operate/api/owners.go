package api

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Owners implements [httpapi.Reader].
func (b *Backend) Owners() []admin.Owner {
	var list []admin.Owner

	b.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Shards {
			list = append(list, ownerOf(t, segue.ShardID(i)))
		}
	})

	return list
}

func ownerOf(t *ownership.Table, id segue.ShardID) admin.Owner {
	s := t.At(id)
	o := admin.Owner{
		Shard: id, Owner: t.Members[s.Owner].Name, OwnerID: s.Owner, Release: t.Members[s.Owner].Release, Epoch: s.Epoch,
		State: stateOf(t, id), Assigned: t.Members[s.Assigned].Name, Session: s.Session.ID,
		Mirror: t.Members[s.Mirror.Node].Name, AssignedMirror: t.Members[s.AssignedMirror].Name, Lost: s.Lost,
	}

	if s.Hold.Reason != "" {
		o.Hold = &admin.Hold{Reason: s.Hold.Reason, Process: s.Hold.Process}
	}

	return o
}

func stateOf(t *ownership.Table, id segue.ShardID) admin.ShardState {
	if t.At(id).Lost > 0 {
		return admin.ShardLost
	}

	return placementOf(t, id)
}

// placementOf returns the state of a shard regardless of its losses.
func placementOf(t *ownership.Table, id segue.ShardID) admin.ShardState {
	_, awaited := t.AwaitedFor(id)

	switch s := t.At(id); {
	case awaited:
		return admin.ShardWaiting
	case s.Owner.IsZero() || !t.Live(s.Owner, s.OwnerInc):
		return admin.ShardUnowned
	case !t.Serves(s.Owner, s.OwnerInc):
		return admin.ShardWaiting
	case s.Hold.Reason != "" && !s.Assigned.IsZero():
		return admin.ShardHeld
	case s.Session.Moves():
		return admin.ShardMoving
	case !s.Assigned.IsZero():
		return admin.ShardOpening
	}

	return admin.ShardOwned
}

// Place implements [httpapi.AdminBackend].
func (b *Backend) Place(addr segue.Address) (admin.Place, bool) {
	addr, _ = b.Names.Canonical(addr)
	p := admin.Place{Process: addr.String()}
	formed := false

	b.Cluster.Table(func(t *ownership.Table) {
		formed = t.Formed()
		if !formed {
			return
		}

		home := segue.ShardOf(addr, uint32(len(t.Shards)))
		row := home

		for id := range t.All() {
			if q := t.Isolated(id); q != nil && q.Process == p.Process {
				state := b.processOf(t, q)
				row, p.Quarantine = id, &state
			}
		}

		p.Owner = ownerOf(t, row)
		p.Shard, p.State = home, placementOf(t, row) // the shard's losses need not include this process
	})

	return p, formed
}
