package protocol

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A sentBlock is the source's record of a block in transit. Four frames move a block: BLOCK carries copies of its
// processes (members), CHECKED lists those that the target rejects, TAKE cuts members over, and TAKEN acknowledges
// that.
type sentBlock struct {
	kind    string
	members []Packable // without their reply tables; after TAKE, only those that were cut over
	hash    segue.Digest
	swap    bool
	taken   bool
}

// Packs reports whether the session may send blocks.
func (r *Replica) Packs() bool {
	return r.role == Flipping && !r.view.Unread && !r.cfg.Apart && !r.compared.avoidsBlocks
}

// packable reports whether p may join a block: it is idle and has not been sent yet. In a swap, the mirror must
// also have confirmed its current version. A large cached reply could make the block exceed its frame.
func (r *Replica) packable(p *process) bool {
	return !p.pinned(packingPins) && !p.paired && r.fits(p) && p.table.Size() <= record.MaxSpare &&
		(!r.swaps() || (p.ver > 0 && r.confirmed(p, p.ver)))
}

// Pack starts a block of processes of one kind, if any of them is idle. For each process that is left out, an
// [EffectLater] tells the driver that it still needs a cutover.
func (r *Replica) Pack(list []segue.Address, out *Effects) {
	if r.role != Flipping {
		return
	}

	r.turns++
	job := &Packing{
		Shard: r.cfg.Shard, Kind: list[0].Kind, Processes: make([]Packable, 0, len(list)), Swap: r.swaps(),
		session: r.session.ID, turn: r.turns, stores: !r.swaps() && r.rewrites(&process{addr: list[0]}), idle: r.sendsIdle(),
	}

	for _, addr := range list {
		if p := r.procs[addr]; p != nil && r.Packs() && addr.Kind == job.Kind && r.packable(p) {
			p.turn, p.work = job.turn, workFreeze
			job.Processes = append(job.Processes, Packable{Key: addr.Key, Table: p.table.Entries(), ver: p.ver})

			if job.Swap {
				job.Processes[len(job.Processes)-1].mirrored = new(p.flip)
			}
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

// ID returns the session and the ID of the block that p makes.
func (p *Packing) ID() (segue.SessionID, uint32) { return p.session, p.id }

// Packed takes the outcome of [EffectPack], and resumes the processes that were paused for encoding. It reports
// whether a block was sent.
func (r *Replica) Packed(job *Packing, at Moment, out *Effects) bool {
	sends := r.role == Flipping && r.session.ID == job.session
	block := job.block()
	members := make([]Packable, 0, len(job.Processes))
	block.Keys = make([]string, 0, len(job.Processes))

	for i := range job.Processes {
		c := &job.Processes[i]
		addr := segue.Address{Kind: job.Kind, Key: c.Key}

		if sends && c.size > 0 {
			block.Keys, members = append(block.Keys, c.Key), append(members, Packable{Key: c.Key, ver: c.ver, snapshot: c.snapshot})
		} else if r.role == Flipping {
			out.add(Effect{Kind: EffectLater, Process: addr})
		}

		if p := r.procs[addr]; p != nil && p.turn == job.turn {
			p.turn = 0
			p.work = workNone
			p.block = job.id
			p.bytes = c.size
			if job.Swap {
				p.bytes = 0
			}

			r.start(p, at, out)
		}
	}

	if len(members) == 0 {
		return false
	}

	insert(&r.source.blocks, job.id, sentBlock{kind: job.Kind, members: members, hash: job.hash, swap: job.Swap})
	r.send(frame.Frame{Kind: frame.KindBlock, Record: record.Sealed{Bytes: job.data}, Block: block}, out)

	return true
}

// checkedAtTarget handles CHECKED. It cuts over, or in a pairing starts to mirror, the members that the target
// accepted and that have run no turn since they were encoded.
func (r *Replica) checkedAtTarget(f *frame.Frame, at Moment, out *Effects) {
	id := f.Block.ID

	b, ok := r.source.blocks[id]
	if !ok || b.taken || r.role != Flipping {
		return
	}

	if f.Hash != b.hash {
		r.Retreat(f.Session, fmt.Sprintf("shard %d: the received block differs from the one that was sent", r.cfg.Shard), false, out)

		return
	}

	take := &frame.Block{ID: id}
	moving := make([]*process, 0, len(b.members))
	members := make([]Packable, 0, len(b.members))

	for i, m := range b.members {
		addr := segue.Address{Kind: b.kind, Key: m.Key}
		p, rejected := r.procs[addr], slices.Contains(f.Block.Except, uint32(i))

		if p == nil || rejected || !r.packable(p) || (p.block != id && r.holds(ruleBlockUnchanged)) {
			take.Except = append(take.Except, uint32(i))
			out.add(Effect{Kind: EffectLater, Process: addr})

			continue
		}

		moving, members = append(moving, p), append(members, Packable{Key: m.Key, ver: m.ver})

		if m.snapshot.data != nil {
			// The target is an older release, so the shared store gets the member in that release's version.
			r.persistMember(p, m.snapshot)
			r.disk.writes[len(r.disk.writes)-1].wait = waitNone
		}
	}

	b.members, b.taken = members, true
	r.source.blocks[id] = b
	r.send(frame.Frame{Kind: frame.KindTake, Block: take}, out)

	for _, p := range moving {
		if b.swap {
			r.delegate(p, out)
		} else {
			r.sent(p, b.hash, at, out)
		}
	}
}

// takenAtTarget handles TAKEN: the target now runs the members of a block or, in a pairing, mirrors them.
func (r *Replica) takenAtTarget(f *frame.Frame, at Moment, out *Effects) {
	b := r.source.blocks[f.Block.ID]
	if !b.taken {
		return
	}

	delete(r.source.blocks, f.Block.ID)

	for _, m := range b.members {
		switch p := r.procs[segue.Address{Kind: b.kind, Key: m.Key}]; {
		case p == nil:
		case p.paired:
			r.confirm(&r.source.learner, p, m.ver, at, out)
		case p.mode == Delegated:
			r.source.acknowledge(p)
		}
	}

	r.propose(out)
}
