package handoff

import (
	"context"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// MaxQuarantined limits the quarantined processes of a cluster. Each is treated as a shard of its own, with a
// shard ID above those of the real shards and its own slot, which holds its replica.
const MaxQuarantined = 256

// lock takes and returns the lock that a shard shares with its quarantined processes. One lock covers them all
// because a process passes between two replicas when it enters or leaves quarantine.
func (s *slot) lock() *sync.Mutex {
	for {
		home := s.home.Load()
		home.mu.Lock()

		if s.home.Load() == home {
			return &home.mu
		}

		home.mu.Unlock()
	}
}

// lockWith makes a slot share the lock of home, and returns that lock held. It briefly holds two slot locks, which
// cannot deadlock: no other code holds two, and it is called only while applying the log, which is sequential.
func (s *slot) lockWith(home *slot) *sync.Mutex {
	former := s.lock()
	if former == &home.mu {
		return former
	}

	home.mu.Lock()
	s.home.Store(home)
	former.Unlock()

	return &home.mu
}

// at locks a shard, calls f with the replica that holds a process, and executes the resulting effects. That
// replica is the shard's, unless the process is quarantined.
func (d *Driver) at(shard segue.ShardID, addr segue.Address, f func(r *Replica, at Moment, out *Effects)) {
	s := d.slots[shard]
	defer s.lock().Unlock()

	if x := s.apart[addr]; x != nil {
		s = x
	}

	d.step(s, f)
}

// each is [Driver.at] for every element of a list; about returns an element's process. Consecutive elements for
// the same replica have their effects executed together.
func each[T any](
	d *Driver, shard segue.ShardID, list []T, about func(*T) segue.Address, f func(r *Replica, x *T, at Moment, out *Effects),
) {
	home := d.slots[shard]
	defer home.lock().Unlock()

	of := func(x *T) *slot {
		if s := home.apart[about(x)]; s != nil {
			return s
		}

		return home
	}

	for len(list) > 0 {
		s, n := of(&list[0]), 1
		for n < len(list) && of(&list[n]) == s {
			n++
		}

		d.step(s, func(r *Replica, at Moment, out *Effects) {
			for i := range list[:n] {
				f(r, &list[i], at, out)
			}
		})

		list = list[n:]
	}
}

// appliedQuarantined applies the local log's view of a process that is quarantined or has rejoined its shard. If
// an earlier incarnation checkpointed the process, it is in saved.
func (d *Driver) appliedQuarantined(s *slot, v view.View, saved *Saved) {
	if s.process != (segue.Address{}) && s.process != v.Process {
		d.rejoin(s, v, saved)
	}

	if v.Process == (segue.Address{}) {
		return
	}

	home := d.slots[segue.ShardOf(v.Process, d.cfg.Shards)]

	defer s.lockWith(home).Unlock()

	if s.process != v.Process {
		s.replica = d.newReplica(s.shard)
		s.process = v.Process

		if home.apart == nil {
			home.apart = map[segue.Address]*slot{}
		}

		home.apart[v.Process] = s
		d.step(home, func(r *Replica, _ Moment, out *Effects) { r.Isolate(v.Process, s.replica, out) })
	}

	d.step(s, func(r *Replica, at Moment, out *Effects) {
		r.Restore(v, saved, at, out)
	})
}

// rejoin returns a quarantined process to its shard. The same log entry may restore it from a checkpoint.
func (d *Driver) rejoin(s *slot, v view.View, saved *Saved) {
	defer s.lock().Unlock()

	home, addr := s.home.Load(), s.process
	s.process = segue.Address{}
	delete(home.apart, addr)

	var p *protocol.Detached

	d.step(s, func(r *Replica, at Moment, out *Effects) {
		if v.Process == (segue.Address{}) { // otherwise another process already uses the slot
			r.Restore(v, saved, at, out)
		}

		p = r.Dissolve(addr, out)
	})
	d.step(home, func(r *Replica, at Moment, out *Effects) {
		r.InheritLosses(s.replica, out)
		r.Rejoin(addr, p, at, out)
	})
}

// belongs rejects a frame that names the slot of a quarantined process, but a different process.
func (d *Driver) belongs(f *Frame) error {
	if uint32(f.Shard) < d.cfg.Shards || f.Process == (segue.Address{}) {
		return nil
	}

	s := d.slots[f.Shard]
	defer s.lock().Unlock()

	if s.process != f.Process && s.process != (segue.Address{}) {
		return fmt.Errorf("frame %s of %s on a stream for %s: %w", f.Kind, f.Process, s.process, segue.ErrBadRequest)
	}

	return nil
}

// quarantine proposes the quarantine of a process until the outcome is known. After a refusal, the whole shard is
// held. The caller holds the shard's lock.
func (d *Driver) quarantine(s *slot, e Effect) {
	if x := d.session(s, e.Session); x != nil {
		x.cancelCutover(e.Process)
	}

	d.spawn(func(ctx context.Context) {
		d.retryProposal(ctx, func(ctx context.Context) error {
			if !d.moving(s.shard, e.Session) {
				return nil
			}

			done, err := d.cfg.Arbiter.Quarantine(ctx, e.Session, s.shard, e.Process, e.Detail)
			if err == nil && !done {
				d.with(s.shard, func(r *Replica, _ Moment, out *Effects) {
					r.Abort(e.Session, e.Detail, true, e.Process, out)
				})
			}

			return err
		})
	})
}

func (d *Driver) moving(shard segue.ShardID, id segue.SessionID) bool {
	is := false
	d.Inspect(shard, func(r *Replica) { is = r.Role() == Flipping && r.Session().ID == id })

	return is
}
