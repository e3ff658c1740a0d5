package protocol

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A sentBlock is a block between BLOCK and TAKEN, at the source.
type sentBlock struct {
	kind  string
	keys  []string // after TAKE, only those that were cut over
	hash  segue.Digest
	taken bool
}

// Packs reports whether the session may send blocks. A pairing, an exchange with the mirror and
// a store all work on single records.
func Packs(r *Replica) bool {
	return r.role == Flipping && !r.session.Pair && !r.mirrored() && !r.view.Unread && !r.cfg.Apart && r.cfg.Storage == nil
}

// packable reports whether a process has nothing but a state and a reply table, and nothing to do.
func (r *Replica) packable(p *process) bool {
	return !p.pinned(packingPins) && r.fits(p)
}

// Pack starts a block of processes of one kind, if any of them is idle. Each process that
// does not move with the block gets an [EffectLater].
func Pack(r *Replica, list []segue.Address, out *Effects) {
	if r.role != Flipping {
		return
	}

	r.turns++
	job := &Packing{Shard: r.cfg.Shard, Kind: list[0].Kind, Processes: make([]Packable, 0, len(list)), session: r.session.ID, turn: r.turns}

	for _, addr := range list {
		if p := r.procs[addr]; p != nil && Packs(r) && addr.Kind == job.Kind && r.packable(p) {
			p.turn, p.work = job.turn, workFreeze
			job.Processes = append(job.Processes, Packable{Key: addr.Key, Table: p.table.Entries(), ver: p.ver})
		} else {
			out.add(Effect{Kind: EffectLater, Process: addr})
		}
	}

	if len(job.Processes) == 0 {
		return
	}

	r.source.lastBlock++
	job.id = r.source.lastBlock
	out.add(Effect{Kind: EffectPack, Session: job.session, Packing: job})
}

// PackingID returns the session and the ID of the block that p makes.
func PackingID(p *Packing) (segue.SessionID, uint32) { return p.session, p.id }

// Packed reports the outcome of [EffectPack]. Its processes serve again. It reports whether a
// block was sent.
func Packed(r *Replica, job *Packing, at Moment, out *Effects) bool {
	sends, keys := r.role == Flipping && r.session.ID == job.session, make([]string, 0, len(job.Processes))

	for i := range job.Processes {
		c := &job.Processes[i]
		addr := segue.Address{Kind: job.Kind, Key: c.Key}

		if sends && c.size > 0 {
			keys = append(keys, c.Key)
		} else if r.role == Flipping {
			out.add(Effect{Kind: EffectLater, Process: addr})
		}

		if p := r.procs[addr]; p != nil && p.turn == job.turn {
			p.turn, p.work, p.block, p.bytes = 0, workNone, job.id, c.size
			r.start(p, at, out)
		}
	}

	if len(keys) == 0 {
		return false
	}

	insert(&r.source.blocks, job.id, sentBlock{kind: job.Kind, keys: keys, hash: job.hash})
	r.send(frame.Frame{
		Kind: frame.KindBlock, Record: record.Sealed{Bytes: job.data},
		Block: &frame.Block{ID: job.id, Kind: job.Kind, Schema: job.Schema, Fingerprint: job.Fingerprint, Keys: keys},
	}, out)

	return true
}

// checkedAtTarget cuts over the members that the target accepted and that have not run since.
func (r *Replica) checkedAtTarget(f *frame.Frame, out *Effects) {
	id := f.Block.ID

	b, ok := r.source.blocks[id]
	if !ok || b.taken || r.role != Flipping {
		return
	}

	if f.Hash != b.hash {
		r.Retreat(f.Session, fmt.Sprintf("shard %d: the received block differs from the one that was sent", r.cfg.Shard), false, out)

		return
	}

	take, moving, keys := &frame.Block{ID: id}, make([]*process, 0, len(b.keys)), make([]string, 0, len(b.keys))

	for i, key := range b.keys {
		addr := segue.Address{Kind: b.kind, Key: key}
		p, rejected := r.procs[addr], slices.Contains(f.Block.Except, uint32(i))

		if p != nil && !rejected && r.packable(p) && (p.block == id || !r.holds(ruleBlockUnchanged)) {
			moving, keys = append(moving, p), append(keys, key)
		} else {
			take.Except = append(take.Except, uint32(i))
			out.add(Effect{Kind: EffectLater, Process: addr})
		}
	}

	b.keys, b.taken = keys, true
	r.source.blocks[id] = b
	r.send(frame.Frame{Kind: frame.KindTake, Block: take}, out)

	for _, p := range moving {
		p.flip = b.hash
		r.delegate(p, out)
	}
}

// takenAtTarget is [Replica.activeAtTarget] for the members of a block.
func (r *Replica) takenAtTarget(f *frame.Frame, out *Effects) {
	b := r.source.blocks[f.Block.ID]
	if !b.taken {
		return
	}

	delete(r.source.blocks, f.Block.ID)

	for _, key := range b.keys {
		if p := r.procs[segue.Address{Kind: b.kind, Key: key}]; p != nil && p.mode == Delegated {
			r.source.acknowledge(p)
		}
	}

	r.propose(out)
}
