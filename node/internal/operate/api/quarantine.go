package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// Quarantined implements [httpapi.AdminBackend].
func (b *Backend) Quarantined() []admin.Process {
	var list []admin.Process

	b.Cluster.Table(func(t *ownership.Table) {
		for id := range t.All() {
			if q := t.Isolated(id); q != nil {
				list = append(list, b.processOf(t, q))
			}
		}
	})

	return list
}

func (b *Backend) processOf(t *ownership.Table, q *ownership.Quarantined) admin.Process {
	m := t.Members[q.Shard.Owner]
	p := admin.Process{
		Process: q.Process, State: admin.ProcessQuarantined, Shard: q.Home, Node: m.Name, Release: m.Release,
		Refused: q.Release, Reason: q.Shard.Hold.Reason,
	}

	switch {
	case q.Shard.Lost > 0:
		p.State = admin.ProcessLost
	case b.isParked(t, q):
		p.State = admin.ProcessUnread
	case q.Shard.Hold.Reason == "":
		p.State = admin.ProcessReturning
	}

	return p
}

// isParked reports whether a quarantined process is parked: the table marks it so, or its owner's release lacks the
// kind. For another release, that is known only once one of its nodes has sent its manifests to this node.
func (b *Backend) isParked(t *ownership.Table, q *ownership.Quarantined) bool {
	addr, err := segue.ParseAddress(q.Process)
	if q.Unread || err != nil {
		return q.Unread
	}

	release := t.Members[q.Shard.Owner].Release
	if release == b.Name.Release {
		return b.Kinds[addr.Kind] == nil
	}

	for id, m := range t.Members {
		if m.Release != release {
			continue
		}

		if b.Peers.Knows(id) {
			_, has := b.Peers.Head(id, addr.Kind)

			return !has
		}
	}

	return false
}

// RetryProcess implements [httpapi.AdminBackend].
func (b *Backend) RetryProcess(ctx context.Context, addr segue.Address) (admin.Process, error) {
	addr, _ = b.Names.Canonical(addr)

	p, at, err := b.find(ctx, addr)
	if err != nil {
		return p, err
	}

	switch p.State {
	case "":
		return p, fmt.Errorf("%s is not quarantined: %w", addr, segue.ErrNotFound)
	case admin.ProcessReturning:
		return p, nil
	case admin.ProcessLost:
		return p, fmt.Errorf("%s was lost with its node: %w", addr, segue.ErrRefused)
	case admin.ProcessUnread:
		if err := b.toReader(ctx, at.Shard); err != nil {
			return p, err
		}
	case admin.ProcessQuarantined, admin.ProcessServed:
	}

	p.State, p.Reason = admin.ProcessReturning, ""

	return p, b.propose(ctx, ownership.Unhold{Shards: []segue.ShardID{at.Shard}})
}

// toReader assigns a parked process to a node that may be able to decode it. Without such a node it does nothing,
// and the process can only move to the owner of its home shard.
func (b *Backend) toReader(ctx context.Context, id segue.ShardID) error {
	var (
		to segue.NodeID
		ok bool
	)

	b.Cluster.Table(func(t *ownership.Table) { to, ok = placement.Reader(t, id) })

	if !ok {
		return nil
	}

	return b.propose(ctx, ownership.Assign{Moves: []ownership.Move{{Shard: id, To: to}}, Cause: ownership.CauseOperator})
}

// find returns a quarantined process. If addr is not quarantined, p.State is empty.
func (b *Backend) find(ctx context.Context, addr segue.Address) (p admin.Process, at ownership.ShardEpoch, err error) {
	look := func(t *ownership.Table) {
		for id, s := range t.All() {
			if q := t.Isolated(id); q != nil && q.Process == addr.String() {
				p, at = b.processOf(t, q), ownership.ShardEpoch{Shard: id, Epoch: s.Epoch}
			}
		}
	}

	b.Cluster.Table(look)

	if p.State == "" { // the caller may have seen the process on a node that is ahead of this one
		err = b.Cluster.CatchUp(ctx)
		if err == nil {
			b.Cluster.Table(look)
		}
	}

	return p, at, err
}

// ResetProcess implements [httpapi.AdminBackend].
func (b *Backend) ResetProcess(ctx context.Context, addr segue.Address) (admin.Process, error) {
	addr, _ = b.Names.Canonical(addr)

	q := b.Router.Acquire()
	q.Addr, q.Body = addr, handoff.Body{Name: handoff.MessageReset}

	err := b.Router.Call(ctx, q)
	owner := q.Outcome.Owner
	b.Router.Release(q)

	if err != nil {
		return admin.Process{}, err
	}

	b.Log.WarnContext(ctx, "process was reset", "process", addr.String())

	if p, err := b.endQuarantine(ctx, addr); err != nil || p.State != "" {
		return p, err
	}

	return admin.Process{
		Process: addr.String(), State: admin.ProcessServed, Shard: segue.ShardOf(addr, b.Cluster.Shards()), Node: b.Peers.NameOf(owner),
	}, nil
}

// endQuarantine lets a process whose state was replaced return to its home shard. The result's State is empty if
// the process is not quarantined.
func (b *Backend) endQuarantine(ctx context.Context, addr segue.Address) (admin.Process, error) {
	for {
		p, at, err := b.find(ctx, addr)
		if err != nil || p.State == "" {
			return p, err
		}

		p.State, p.Reason = admin.ProcessReturning, ""

		err = b.propose(ctx, ownership.ReportLoss{Shard: at, Reset: true})
		if e, ok := errors.AsType[*ownership.RefusedError](err); !ok || e.Refusal != ownership.RefusedEpoch {
			return p, err
		}

		if err := b.Cluster.CatchUp(ctx); err != nil { // the process changed owners meanwhile; look it up again
			return p, err
		}
	}
}
