package protocol

import (
	"bytes"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// Blocks in the exploration: a source may pack any of its processes, beside flipping them singly.

func (w *world) blockActions(x int, add adder) {
	r := w.rep[x]
	if !r.Packs() || int(r.source.lastBlock) >= w.plan.blocks {
		return
	}

	for first := range w.plan.processes {
		list := worldKinds[first:w.plan.processes]

		if p := r.procs[list[0]]; p != nil && r.packable(p) {
			add(false, func(w *world) bool {
				w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { r.Pack(list, out) })

				return true
			}, "%s packs %s", nodeName(x), list)
		}
	}
}

// blockWorkActions ends the i-th piece of the host's work, which concerns a block.
func (w *world) blockWorkActions(x, i int, add adder) {
	what, fault := "packing", "e"
	if w.work[x][i].Kind == EffectCheck {
		what, fault = "checking", "n"
	}

	add(false, func(w *world) bool { w.finish(x, i, ""); return true }, "the %s of a block ends at %s", what, nodeName(x))

	if w.may(fault) {
		add(true, func(w *world) bool { w.faults++; w.finish(x, i, "no"); return true }, "the %s of a block FAILS for its first member", what)
	}
}

// finishBlock works on copies, because the effect is shared with other states.
func (w *world) finishBlock(x int, e *Effect, fails bool) {
	var out Effects

	if e.Kind == EffectPack {
		job := *e.Packing
		job.Processes = slices.Clone(job.Processes)

		for i, p := range job.Processes {
			if state, ok := w.state[x][segue.Address{Kind: job.Kind, Key: p.Key}]; ok && (i > 0 || !fails) {
				if err := job.Add(i, frame.Contents{State: state}, p.Table, 0); err != nil {
					w.fail("%v", err)
				}
			}
		}

		(&job).Seal()
		job.data = bytes.Clone(job.data) // without its spare capacity
		w.rep[x].Packed(&job, w.moment(x), &out)
	} else {
		a := e.Arrival.clone()

		a.Check(func(key string, in frame.Contents) (frame.Contents, bool) {
			misfit := w.plan.misfit && !w.fixed && x == nodeB && key == worldKinds[0].Key

			if w.plan.wakes {
				in.Wake = 1
			}

			return in, !misfit && (!fails || key != a.Block.Keys[0])
		})
		a.Seal()
		w.rep[x].Checked(a, &out)
	}

	w.do(x, 0, out)
}

func (a *Arrival) clone() *Arrival {
	c := *a
	c.received, c.checked.packedBlock = bytes.Clone(a.received), new(*a.checked.packedBlock)
	c.checked.members, c.checked.snapshots = slices.Clone(a.checked.members), slices.Clone(a.checked.snapshots)

	return &c
}

// withBlocks returns plans in which a session may pack one block.
func withBlocks(plans []plan) []plan {
	for i := range plans {
		plans[i].name, plans[i].blocks = plans[i].name+", in blocks", 1
	}

	return plans
}

// ownBlocks separates the blocks of x's replica from those of the state before.
func (w *world) ownBlocks(x int) {
	r := w.rep[x]
	r.source.blocks = maps.Clone(r.source.blocks)
	r.target.blocks = maps.Clone(r.target.blocks)
	r.dir.packed = maps.Clone(r.dir.packed)

	for kind, keys := range r.dir.packed {
		r.dir.packed[kind] = maps.Clone(keys)
	}

	r.cfg.Unpack = func(_ segue.ShardID, addr segue.Address, c frame.Contents) { w.state[x][addr] = slices.Clone(c.State) }
}

func (e *encoder) blocks(x int, r *Replica) {
	e.num(int(r.source.lastBlock))

	for id := range uint32(e.w.plan.blocks) {
		sent := r.source.blocks[id+1]
		e.num(len(sent.members))

		for _, m := range sent.members {
			e.num(int(m.Key[0]), int(m.ver))
		}

		e.flags(sent.taken, sent.kind != "")

		if b, ok := r.target.blocks[id+1]; ok {
			e.keys(b.keys)
			e.members(b.data)

			for _, m := range b.members {
				e.flags(m.size > 0)
			}
		}

		e.num(249)
	}

	for _, addr := range worldKinds[:e.w.plan.processes] {
		if ref, ok := r.dir.packed.Get(addr); ok {
			m := ref.member()
			e.members(m.Append(nil))
			e.num(int(ref.disk))
		} else if p := r.procs[addr]; p != nil && p.mode == Local && r.source.blocks[p.block].kind != "" {
			e.num(int(p.block))
		}

		e.num(248)
	}

	for i := range e.w.work[x] {
		if job := e.w.work[x][i].Packing; job != nil {
			e.num(int(job.session), int(job.id), len(job.Processes), int(job.Processes[0].Key[0]))
		} else if a := e.w.work[x][i].Arrival; a != nil {
			e.num(int(a.session))
			e.block(a.Block, a.received)
		}
	}
}

func (e *encoder) block(b *frame.Block, data []byte) {
	e.num(int(b.ID), len(b.Except))

	for _, i := range b.Except {
		e.num(int(i))
	}

	e.keys(b.Keys)
	e.members(data)
}

func (e *encoder) keys(keys []string) {
	e.num(len(keys))

	for _, key := range keys {
		e.num(int(key[0]))
	}
}

// members leaves out the reply tables, which follow from the histories.
func (e *encoder) members(data []byte) {
	for len(data) > 0 {
		m, size := frame.NextMember(data)
		e.num(int(m.Ver))

		if isHash := len(m.State) == len(segue.Digest{}); !isHash {
			e.history(m.State)
		}

		data = data[size:]
	}

	e.num(247)
}
