package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/store"
)

// This file replaces damaged records, from memory or from the twin. See docs/internals/durability.md#damage.

// The sources of a repair, which label its metric.
const (
	FromMemory = "memory"
	FromPeer   = "peer"
	FromFile   = "rebuild"
)

const (
	catchUpPolls = 100 // how often a mirror looks for the version that its owner has returned
	catchUpPoll  = 10 * time.Millisecond
)

var errChanged = fmt.Errorf("a damaged process changed during its repair: %w", segue.ErrRetry)

// putRepair queues a snapshot that replaces the chain of a process up to version ver. The caller holds the shard's lock, which
// orders the write among those of the replica.
func (sc *scrubber) putRepair(r *handoff.Replica, shard segue.ShardID, addr segue.Address, ver uint64, entry []byte) {
	write := handoff.Write{Op: handoff.WriteDelete, Shard: shard, Home: shard, Process: addr, Epoch: r.View().Epoch}
	sc.pending.enqueue(&job{Write: write, token: sc.tokenOf(&write), ops: replaceUpTo(headKey(addr), ver, entry)})
}

func (sc *scrubber) repaired(ctx context.Context, shard segue.ShardID, addr segue.Address, source string) {
	sc.Log.WarnContext(ctx, "repaired a damaged stored process; check the disk", "shard", shard, "process", addr.String(), "source", source)
	sc.Repaired(source)
}

// statelessEntry returns the entry of a process whose state is not stored.
func statelessEntry() []byte { return handoff.EncodeSnapshot(nil, 0, nil, 0) }

// mend queues the repair of a process in an embedded store. It reports false if none is needed, because the replica
// does not have the process.
func (sc *scrubber) mend(ctx context.Context, shard segue.ShardID, addr segue.Address) (needed bool, err error) {
	var held handoff.Held

	d := sc.Lifecycle.Driver()
	d.Holding(shard, addr, func(_ *handoff.Replica, h *handoff.Held) { held = *h })

	if !held.Known {
		return false, nil
	}

	if !held.Passive && (d.Mend(shard, addr) || sc.repairFromMemory(shard, addr)) {
		sc.repaired(ctx, shard, addr, FromMemory)

		return true, nil
	}

	found, err := sc.repairFromTwin(ctx, shard, addr)
	if !found && err == nil && held.Passive {
		d.Mend(shard, addr) // an owner reports the loss
	}

	return true, err
}

// repairFromMemory stores a process that no turn can store, because this node does not run it or a session is open.
func (sc *scrubber) repairFromMemory(shard segue.ShardID, addr segue.Address) (queued bool) {
	d := sc.Lifecycle.Driver()

	d.Holding(shard, addr, func(r *handoff.Replica, h *handoff.Held) {
		var entry []byte

		switch {
		case h.Stateless:
			entry = statelessEntry()
		case h.Encodable && r.Role() != handoff.Owner:
			entry, _ = sc.snapshotOf(shard, addr, h, d.Self()) // after a failure, the twin may have it
		}

		queued = entry != nil
		if queued {
			sc.putRepair(r, shard, addr, h.Ver, entry)
		}
	})

	return queued
}

// repairFromTwin queues the repair of a process from the shard's mirror or owner. It reports false if no copy is left.
func (sc *scrubber) repairFromTwin(ctx context.Context, shard segue.ShardID, addr segue.Address) (found bool, err error) {
	var before handoff.Held

	d := sc.Lifecycle.Driver()
	d.Holding(shard, addr, func(r *handoff.Replica, h *handoff.Held) {
		if r.View().Owner == d.Self() || !sc.shared() { // only the owner writes to a shared store
			before = *h
		}
	})

	twin, live := before.Twin, false
	sc.Cluster.Table(func(t *ownership.Table) { live = t.Live(twin.Node, twin.Inc) })

	a := &TwinResponse{}
	if live {
		a, err = sc.askTwin(ctx, twin.Node, &TwinRequest{Shard: shard, Process: addr.String(), Ver: before.Ver})
	}

	switch {
	case err != nil:
		return false, err
	case !a.Found && !sc.Cluster.Leased(): // the shard may have failed over, and left the twin since
		return false, errChanged
	case !a.Found:
		return false, nil
	}

	var chain handoff.Chain
	if err := chain.Add(a.Value, sc.Host.LimitsOf(addr.Kind)); err != nil {
		return false, fmt.Errorf("failed to decode the other copy of %s: %w", addr, err)
	}

	for poll, behind := 0, true; behind && poll < catchUpPolls && (poll == 0 || clock.Pause(ctx, catchUpPoll)); poll++ {
		d.Holding(shard, addr, func(r *handoff.Replica, h *handoff.Held) {
			// While one fetch is pending, later versions are only appended to the chain.
			appended := h.Passive && h.Fetch != 0 && h.Fetch == before.Fetch && h.Ver > chain.Ver
			behind = h.Known && h.Ver < chain.Ver

			found = h.Known && (h.Ver == chain.Ver || appended)
			if found {
				sc.putRepair(r, shard, addr, chain.Ver, a.Value)
			}
		})
	}

	if !found {
		return false, errChanged
	}

	sc.repaired(ctx, shard, addr, FromPeer)

	return true, nil
}

// loadDamage is what the load of a shard could not read.
type loadDamage struct {
	processes map[segue.Address]error
	holed     bool // unknown processes may be missing
}

// repairLoad replaces the damaged records of a shard that is being loaded, from the disk of the node that had its other
// copy. It reports whether it has written any, and fails while that node is a member and does not answer.
func (ld *loader) repairLoad(ctx context.Context, load *handoff.Write, l *handoff.Loaded, damage loadDamage) (bool, error) {
	twin := ld.formerTwin(load)
	if twin.IsZero() {
		return false, nil
	}

	var wanted []segue.Address

	for _, s := range l.Processes {
		if damage.processes[s.Process] != nil {
			wanted = append(wanted, s.Process)
		}
	}

	var listing TwinResponse

	if damage.holed {
		a, err := ld.askTwin(ctx, twin, &TwinRequest{Shard: load.Shard, Former: load.From.Inc})
		if err != nil {
			return false, err
		}

		all, ok := parseAddresses(a.Value)
		listing = TwinResponse{Found: a.Found && ok, Unsynced: a.Unsynced}
		wanted = append(wanted, missingFrom(l, all)...)
	}

	ask := func(ctx context.Context, i int) (*TwinResponse, error) {
		return ld.askTwin(ctx, twin, &TwinRequest{Shard: load.Shard, Process: wanted[i].String(), Former: load.From.Inc})
	}

	i := 0

	for a, err := range bulk.Ahead(ctx, len(wanted), concurrentReads, ask) {
		if err != nil {
			return false, err
		}

		ld.putLoaded(ctx, load, wanted[i], a, damage.processes[wanted[i]] == nil)
		i++
	}

	if listing.Found {
		ld.whileLoading(load, func(*handoff.Replica) { ld.putMarks(load.Shard, closeHoles(), listing.Unsynced) })
	}

	return true, ld.pending.Flush(ctx)
}

// missingFrom returns those of the processes that a load has neither read nor skipped.
func missingFrom(l *handoff.Loaded, all []segue.Address) []segue.Address {
	read := make(map[segue.Address]bool, len(l.Processes))
	for i := range l.Processes {
		read[l.Processes[i].Process] = true
	}

	return slices.DeleteFunc(all, func(addr segue.Address) bool { return read[addr] || slices.Contains(l.Skipped, addr) })
}

// putLoaded queues the twin's answer for a process. If neither copy has the state of a missing one, it is stored as lost.
func (ld *loader) putLoaded(ctx context.Context, load *handoff.Write, addr segue.Address, a *TwinResponse, missing bool) {
	ld.whileLoading(load, func(r *handoff.Replica) {
		switch {
		case a.Found:
			ld.putMarks(load.Shard, nil, a.Unsynced)
			ld.scrub.putRepair(r, load.Shard, addr, anyVersion, a.Value)
			ld.scrub.repaired(ctx, load.Shard, addr, FromPeer)
		case missing:
			ld.scrub.putRepair(r, load.Shard, addr, anyVersion, statelessEntry())
		}
	})
}

// putMarks queues changes to a shard's markers, and the marker of unsynced writes if the twin has it.
func (ld *loader) putMarks(shard segue.ShardID, ops []store.Op, unsynced bool) {
	if unsynced {
		ops = appendOps(ops, &handoff.Write{Op: handoff.WriteUnsynced})
	}

	if len(ops) > 0 {
		ld.pending.enqueue(&job{Op: handoff.WriteClaim, Shard: shard, Home: shard, ops: ops})
	}
}

// whileLoading calls f under the shard's lock, unless the load is obsolete.
func (ld *loader) whileLoading(load *handoff.Write, f func(r *handoff.Replica)) {
	ld.Lifecycle.Driver().Inspect(load.Shard, func(r *handoff.Replica) {
		if r.Loading() && r.View().Epoch == load.Epoch {
			f(r)
		}
	})
}

// formerTwin returns the member whose disk had the other copy of a shard that is being loaded, or zero.
func (ld *loader) formerTwin(load *handoff.Write) (twin segue.NodeID) {
	if ld.shared() || load.Process != (segue.Address{}) || !ld.current(load) || ld.Cluster.Lineage(load.Shard).PartialMirror != 0 {
		return twin
	}

	ld.Cluster.Table(func(t *ownership.Table) {
		twin = load.From.Node
		if former := t.FormerMirrors[load.Shard]; twin == ld.Cluster.ID() && former.OwnerInc == load.From.Inc {
			twin = former.Node
		}

		if m, member := t.Members[twin]; !member || m.Fenced || twin == ld.Cluster.ID() {
			twin = segue.NodeID{}
		}
	})

	return twin
}

// broken reports whether an error shows damage that is not confined to one record.
func broken(err error) bool {
	_, confined := errors.AsType[*store.DamagedError](err)

	return errors.Is(err, store.ErrDamaged) && !confined
}
