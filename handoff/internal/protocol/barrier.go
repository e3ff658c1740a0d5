package protocol

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// A Barrier holds back the outputs of one replica until the writes that they depend on are
// synced. To the replica a held output is merely slow, so the rest of the protocol is
// unaffected. The zero Barrier holds nothing. See docs/internals/durability.md.
type Barrier struct {
	issued, done uint64 // sequence numbers of the newest write, and of the newest finished one
	floor        uint64 // every reply waits for this write
	claim        uint64 // the newest write that claimed the shard in the store, locking out former owners
	fenced       bool   // the store has refused a write since that claim: another node owns the shard

	pending []pendingWrite
	last    map[segue.Address]uint64 // the newest pending write that a process's outputs wait for

	loose   []heldEffect // may leave in any order
	ordered []heldEffect // frames, which keep their order within a session
}

type pendingWrite struct {
	process  segue.Address
	at       int64
	coverage bool
}

type heldEffect struct {
	need   uint64
	effect Effect
}

// Issue numbers the writes of an event. It precedes [Barrier.Hold] for the same event.
func (b *Barrier) Issue(writes []Write, bound time.Duration, at Moment) {
	for i := range writes {
		w := &writes[i]
		b.issued++
		w.Seq = b.issued

		if w.wait == waitLagging && len(b.pending) > 0 && at.Now-b.pending[0].at >= int64(bound) {
			w.wait = waitProcess
		}

		switch w.wait {
		case waitProcess:
			insert(&b.last, w.Process, w.Seq)
		case waitPending:
			for n, earlier := range b.pending {
				if earlier.process != (segue.Address{}) {
					insert(&b.last, earlier.process, b.done+1+uint64(n))
				}
			}
		case waitShard:
			b.floor = w.Seq
		case waitNone, waitLagging:
		}

		if w.Op == WriteClaim || w.Op == WriteLoad {
			b.claim, b.fenced = w.Seq, false
		}

		b.pending = append(b.pending, pendingWrite{w.Process, at.Now, w.Op == WriteCoverage})
	}
}

// unsynced tells for each process whether it has a pending write. The zero address stands for writes of the whole shard.
func (b *Barrier) unsynced() map[segue.Address]bool {
	unsynced := make(map[segue.Address]bool, len(b.pending))
	for _, w := range b.pending {
		unsynced[w.process] = unsynced[w.process] || !w.coverage
	}

	return unsynced
}

// Hold removes the effects that have to wait from out, and reports whether there were any.
// Owned says whether the replica owned the shard before the event.
func (b *Barrier) Hold(owned bool, at Moment, out *Effects) bool {
	b.fenced = b.fenced && owned
	if b.done == b.issued && !b.fenced {
		return false
	}

	before, n := len(b.loose)+len(b.ordered), 0

	for i := range *out {
		if e := &(*out)[i]; b.passes(e, at) {
			(*out)[n] = *e
			n++
		}
	}

	clear((*out)[n:])
	*out = (*out)[:n]

	return len(b.loose)+len(b.ordered) > before
}

func (b *Barrier) passes(e *Effect, at Moment) bool {
	need := b.need(e)

	switch {
	case b.fenced && e.Barred:
		return false // dropped: a Barred effect asserts that all earlier writes are stored
	case b.fenced && refuseAnswer(e, segue.ErrOutcomeUnknown, movedBeforeStored),
		need > b.done && at.Fault != "" && refuseAnswer(e, segue.ErrStorage, at.Fault):
		need = 0
	}

	inOrder := e.Kind == EffectSend && !e.Barred

	switch {
	case inOrder && (need > b.done || slices.ContainsFunc(b.ordered, func(h heldEffect) bool { return precedes(h.effect.Frame, e.Frame) })):
		b.ordered = append(b.ordered, heldEffect{need, *e})
	case need > b.done:
		b.loose = append(b.loose, heldEffect{need, *e})
	default:
		return true
	}

	return false
}

// need returns the newest write that an effect depends on.
func (b *Barrier) need(e *Effect) uint64 {
	process := e.Process

	switch {
	case e.Barred:
		return b.issued
	case e.Kind == EffectReply, e.Kind == EffectRefuse:
	case e.Kind != EffectSend:
		return 0
	case e.Frame.Kind == frame.KindConfirm && e.Frame.Process == (segue.Address{}):
		return b.issued
	case e.Frame.Kind == frame.KindConfirm, e.Frame.Kind == frame.KindResult, e.Frame.Kind == frame.KindFinal:
		process = e.Frame.Process
	default:
		return 0
	}

	return max(b.floor, b.last[process])
}

// precedes reports whether f must stay behind a held frame. A target's acknowledgments of cutovers, chunks and
// blocks may overtake the frames of other processes, so that a moving process does not wait for the disk.
func precedes(held, f *frame.Frame) bool {
	overtakes := f.Kind == frame.KindActive || f.Kind == frame.KindCredit || f.Kind == frame.KindChecked || f.Kind == frame.KindTaken

	return held.Session == f.Session && (!overtakes || held.Process == f.Process)
}

const movedBeforeStored = "the shard moved before the turn was stored"

// refuseAnswer reports whether e is an answer to a caller, and if so turns it into a refusal.
func refuseAnswer(e *Effect, why *segue.ConditionError, detail string) bool {
	switch f := e.Frame; {
	case e.Kind == EffectReply, e.Kind == EffectRefuse:
		*e = Effect{Kind: EffectRefuse, Ticket: e.Ticket, Refusal: why.Code(), Detail: detail}
	case e.Kind == EffectSend && f.Kind == frame.KindFinal:
		e.Frame = &frame.Frame{
			Kind:    frame.KindFinal,
			Session: f.Session,
			Shard:   f.Shard,
			Process: f.Process,
			Call:    f.Call,
			Refusal: why.Code(),
			Detail:  detail,
		}
	default:
		return false
	}

	return true
}

// Done reports that the writes up to seq have finished, and appends the effects that waited for them to out.
// Fenced means that the store refused the writes since the previous call of Done, because another node owns the
// shard.
func (b *Barrier) Done(seq uint64, fenced bool, out *Effects) {
	finished := b.pending[:seq-b.done]
	for _, w := range finished {
		b.done++
		if b.last[w.process] == b.done {
			delete(b.last, w.process)
		}
	}

	b.pending = slices.Delete(b.pending, 0, len(finished))

	if fenced {
		b.fenced = b.fenced || seq >= b.claim
		b.loose = slices.DeleteFunc(b.loose, func(h heldEffect) bool { return h.need <= seq && h.effect.Barred })
		b.refuseHeld(seq, segue.ErrOutcomeUnknown, movedBeforeStored)
	}

	b.release(out)
}

// Fail refuses every held answer, because the store does not take writes.
func (b *Barrier) Fail(fault string, out *Effects) {
	b.refuseHeld(b.issued, segue.ErrStorage, fault)
	b.release(out)
}

func (b *Barrier) refuseHeld(upTo uint64, why *segue.ConditionError, detail string) {
	for _, list := range [...][]heldEffect{b.loose, b.ordered} {
		for i := range list {
			if h := &list[i]; h.need > 0 && h.need <= upTo && refuseAnswer(&h.effect, why, detail) {
				h.need = 0
			}
		}
	}
}

func (b *Barrier) release(out *Effects) {
	var blocked []segue.SessionID

	b.ordered = slices.DeleteFunc(b.ordered, func(h heldEffect) bool {
		switch {
		case slices.Contains(blocked, h.effect.Session):
			return false
		case h.need > b.done:
			blocked = append(blocked, h.effect.Session)

			return false
		}

		out.add(h.effect)

		return true
	})

	b.loose = slices.DeleteFunc(b.loose, func(h heldEffect) bool {
		if h.need <= b.done {
			out.add(h.effect)
		}

		return h.need <= b.done
	})
}
