package apitest

import (
	"context"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Losses implements [httpapi.Reader].
func (b *Backend) Losses() []admin.Loss {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.c.Losses)
}

// Quarantined implements [httpapi.AdminBackend].
func (b *Backend) Quarantined() []admin.Process {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.c.Quarantined)
}

// Place implements [httpapi.AdminBackend].
func (b *Backend) Place(addr segue.Address) (admin.Place, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if len(b.c.Owners) == 0 {
		return admin.Place{}, false
	}

	p := admin.Place{Process: addr.String(), Owner: b.c.Owners[segue.ShardOf(addr, uint32(len(b.c.Owners)))]}

	for _, q := range b.c.Quarantined {
		if q.Process == p.Process {
			p.Owner = admin.Owner{Shard: q.Shard, Owner: q.Node, Release: q.Release, State: admin.ShardOwned}
			p.Quarantine = &q
		}
	}

	return p, true
}

// RetryProcess implements [httpapi.AdminBackend].
func (b *Backend) RetryProcess(ctx context.Context, addr segue.Address) (admin.Process, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "retry %s", addr); err != nil {
		return admin.Process{}, err
	}

	for i := range b.c.Quarantined {
		if p := &b.c.Quarantined[i]; p.Process == addr.String() {
			p.State = admin.ProcessReturning

			return *p, nil
		}
	}

	return admin.Process{}, fmt.Errorf("%s is not quarantined: %w", addr, segue.ErrNotFound)
}

// AcceptLosses implements [httpapi.AdminBackend].
func (b *Backend) AcceptLosses(ctx context.Context, r admin.AcceptRequest) (admin.Accepted, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "accept losses of %v, all %v, up to %d, %q by %s", r.Shards, r.All, r.Seen, r.Reason, r.Actor); err != nil {
		return admin.Accepted{}, err
	}

	var done admin.Accepted

	for i := range b.c.Losses {
		if l := &b.c.Losses[i]; l.Index <= r.Seen && (r.All || slices.Contains(r.Shards, l.Shard)) {
			l.Accepted = l.Index + 1
			done.Shards = append(done.Shards, l.Shard)
		}
	}

	return done, nil
}

// ResetProcess implements [httpapi.AdminBackend].
func (b *Backend) ResetProcess(ctx context.Context, addr segue.Address) (admin.Process, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return admin.Process{Process: addr.String(), State: admin.ProcessServed, Node: Name(1)}, b.call(ctx, "reset %s", addr)
}
