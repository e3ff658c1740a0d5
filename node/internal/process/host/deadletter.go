package host

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A message that cannot be delivered leaves the outbox of its sender, so that later ones
// pass, and becomes a dead letter in the sender's record. It moves, is mirrored and is
// checkpointed with the sender until an operator retries or discards it.

// MaxDeadLetterBytes is the size of dead letters at which a process adds no more of its own failed work to them.
const MaxDeadLetterBytes = 4 << 20

// MaxDeadReason bounds the reason that is stored with a dead letter, in bytes.
const MaxDeadReason = 512

// DeadLetter is a message that could not be delivered.
type DeadLetter = image.DeadLetter

func (*Host) listDeadLetters(p *process, _ *handoff.Effect) handoff.Ran {
	return handoff.Ran{Reply: handoff.Reply{Body: handoff.Body{Name: ListDeadMessage, Codec: handoff.CodecMsgpack, Bytes: p.DeadLetters()}}}
}

// editDeadLetters runs the turn of an [EditDeadMessage]. It changes nothing if it fails.
func (h *Host) editDeadLetters(p *process, e *handoff.Effect, edit *deadletter.Edit) handoff.Ran {
	before, err := image.DecodeDeadLetters(p.DeadLetters())
	if err != nil {
		return refuse(fmt.Errorf("dead letters of %s: %w", p.Addr, err))
	}

	outbox, dead, err := edit.Remove(slices.Clone(p.Outbox()), maxOutboxBytes, before)
	if err != nil {
		return refuse(fmt.Errorf("%s: %w", p.Addr, err))
	}

	changed := uint64(len(before)) - uint64(len(dead))

	var encoded []byte

	outbox, dead = edit.Append(outbox, dead)
	if len(dead) > 0 {
		encoded, err = wire.AppendState(nil, dead)
		if err != nil {
			return refuse(fmt.Errorf("dead letters of %s: %w", p.Addr, err))
		}
	}

	for i := range edit.Add { // a retry starts without a crash history
		p.deleteMessageNotes(edit.Add[i].ID)
	}

	p.SetOutbox(outbox)
	p.SetDeadLetters(encoded)
	h.DeadLetters.update(p)
	h.notifyOutbox(p)

	return answer(e, &deadletter.Edited{Changed: changed, Left: uint64(len(dead))})
}

// DeadIndex tracks the processes on this node that hold dead letters, so that neither a
// listing nor a scrape has to visit every process. The zero value is ready to use.
type DeadIndex struct{ index[byte] }

// update indexes the dead letters of p. The caller must have exclusive access to p's content.
func (x *DeadIndex) update(p *process) {
	p.mu.Lock()
	defer p.mu.Unlock()

	x.set(p, &p.indexed, p.DeadLetters())
}

// All returns the encoded dead letters by sender, including senders that have moved on and
// left a copy here.
func (x *DeadIndex) All() map[segue.Address][]byte {
	x.mu.Lock()
	defer x.mu.Unlock()

	senders := make(map[segue.Address][]byte, len(x.lists))
	for p, letters := range x.lists {
		senders[p.Addr] = letters
	}

	return senders
}
