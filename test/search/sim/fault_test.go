//go:build scenarios || simulation

package sim_test

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// unacknowledged is the time for which the data port lets the kernel wait for a TCP acknowledgement.
const unacknowledged = 2 * time.Second

// strike injects one fault and returns when it has ended.
func (w *world) strike(ctx context.Context, f fault) {
	a, b := w.servers[f.a], w.servers[f.b]

	w.note(a.name, "fault begins", "kind", f.kind, "with", b.name, "for", f.last)
	defer w.note(a.name, "fault ends", "kind", f.kind)

	switch f.kind {
	case killed:
		a.kill()
		time.Sleep(f.last)
		a.start()
	case paused, stalled:
		if f.kind == stalled {
			a = w.owner(ctx, a)
		}

		a.pause()
		time.Sleep(f.last)
		a.resume()
	case worn:
		if a.durable() {
			a.wear(f.last)
		}
	case asleep:
		for _, s := range w.servers {
			s.sleep(f.last)
		}
	case isolated, halved, oneWay, bridged, parted, noGossip, noRaft, noCalls, noMoves:
		w.cut(f)
	case broken:
		w.net.Reset(w.wallOf(f))
	case torn:
		w.net.Reset(w.wallOf(fault{kind: noMoves, a: f.a}))
	case hungUp:
		w.net.Reset(w.wallOf(fault{kind: noCalls, a: f.a}))
	case lossy:
		w.net.Drop(0.3)
		time.Sleep(f.last)
		w.net.Drop(0)
	case slow:
		a.lag.Store(int64(farAway))
		time.Sleep(f.last)
		a.lag.Store(0)
	case moved:
		w.roll(ctx, a, f)
	case drained:
		w.drain(ctx, a, f.last)
	case left:
		a.leave()
		time.Sleep(f.last / 2)
		a.start()
	case forced:
		if run := a.current(); run != nil {
			_, err := w.servers[(f.a+1)%len(w.servers)].current().Admin().ForceLeave(ctx, run.Name().String())
			w.note(a.name, "was to be forced to leave", "err", err)
		}
	case undone:
		w.undo(ctx, a)
	case blackout:
		w.blackout(f.last)
	case full:
		a.fill(f.last)
	case kinds:
	}
}

// cut partitions the network for the duration of a fault.
func (w *world) cut(f fault) {
	remove := w.build(w.wallOf(f))
	expire := time.AfterFunc(unacknowledged, w.net.Expire)

	time.Sleep(f.last)
	expire.Stop()
	remove()
}

func (w *world) wallOf(f fault) wall {
	number := map[netip.Addr]int{}
	for i, s := range w.servers {
		number[netip.MustParseAddr(s.host.IP())] = i
	}

	// apart blocks traffic between the two sides of a partition.
	apart := func(group func(i int) bool) wall {
		return func(x memnet.Way) bool {
			from, ok := number[x.From]
			to, also := number[x.To]

			return ok && also && group(from) != group(to)
		}
	}
	of := func(proto string) wall {
		touches := apart(func(i int) bool { return i == f.a })

		return func(x memnet.Way) bool {
			return x.Port == dataPort && touches(x) && bytes.Contains(x.First, []byte(proto))
		}
	}

	switch f.kind {
	case isolated, broken:
		return apart(func(i int) bool { return i == f.a })
	case halved:
		return apart(func(i int) bool { return i <= f.a })
	case oneWay:
		return func(x memnet.Way) bool {
			from, ok := number[x.From]
			to, also := number[x.To]

			return ok && also && from == f.b && to == f.a
		}
	case parted:
		return func(x memnet.Way) bool {
			from, ok := number[x.From]
			to, also := number[x.To]

			return ok && also && from != to && (from == f.a || from == f.b) && (to == f.a || to == f.b)
		}
	case bridged:
		return func(x memnet.Way) bool {
			from, ok := number[x.From]
			to, also := number[x.To]

			return ok && also && ((from < f.a && to > f.a) || (from > f.a && to < f.a))
		}
	case noGossip:
		touches := apart(func(i int) bool { return i == f.a })

		return func(x memnet.Way) bool { return x.Port != dataPort && touches(x) }
	case noRaft:
		return of(transport.Raft)
	case noCalls:
		return of(transport.RPC)
	case noMoves:
		return of(transport.Handoff)
	case killed, worn, paused, stalled, asleep, torn, hungUp, lossy, slow, moved, drained, left, forced, undone, blackout, full, kinds:
	}

	return func(memnet.Way) bool { return false }
}

// owner returns the server that owns the most shards, according to another server.
func (w *world) owner(ctx context.Context, asked *server) *server {
	run := asked.current()
	if run == nil {
		return asked
	}

	members, err := run.Admin().Members(ctx)
	if err != nil || len(members) == 0 {
		return asked
	}

	most := slices.MaxFunc(members, func(a, b admin.Member) int { return a.Shards - b.Shards })

	for _, s := range w.servers {
		if r := s.current(); r != nil && r.Name().String() == most.Node {
			return s
		}
	}

	return asked
}

// roll starts a rollout to the release that has fewer shards.
func (w *world) roll(ctx context.Context, at *server, f fault) {
	run := at.current()
	if run == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	owners, err := run.Admin().Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		return
	}

	old := 0

	for i := range owners {
		if owners[i].Release == oldRelease {
			old++
		}
	}

	to := newRelease
	if old < len(owners)/2 {
		to = oldRelease
	}

	r := admin.StartRequest{To: to}
	if f.b%2 == 0 {
		r.BakeMS = f.last.Milliseconds()
	}

	ro, err := run.Admin().StartRollout(ctx, r)
	w.note(at.name, "a rollout was asked for", "to", to, "bake", r.BakeMS, "revision", ro.Revision, "err", err)
}

// drain moves all shards off a server, and then ends the drain.
func (w *world) drain(ctx context.Context, s *server, last time.Duration) {
	run := s.current()
	if run == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, last+time.Minute)
	defer cancel()

	_, err := run.Admin().Drain(ctx, run.Name().String())
	w.note(s.name, "a drain was asked for", "err", err)
	time.Sleep(last)

	_, err = w.within(ctx, time.Minute, func(ctx context.Context) error {
		if run.Crashed() || s.current() != run {
			return nil
		}

		_, err := run.Admin().Undrain(ctx, run.Name().String())

		return err
	})
	if err != nil {
		w.violate("failed to end the drain of %s: %v", s.name, err)
	}
}
