package host

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A message between processes is part of its sender's content until it is acknowledged. Package outbox delivers it
// as an ordinary client: it queries the outbox, whose reply shows only committed messages, sends each with a
// request ID, and then has the sender remove them. See docs/internals/processes.md#messages-between-processes.

// WantNothing is the wanted reply version that asks for no body.
const WantNothing = math.MaxUint32

// Send adds a message to the outbox.
func (t *Turn) Send(address string, message any) error {
	fail := func(err error) error { return fmt.Errorf("message from %s to %s: %w", t.p.Addr, address, err) }

	switch {
	case t.returned:
		return fail(fmt.Errorf("the Turn's handler has already returned; send from within the handler, or use Call: %w",
			segue.ErrBadRequest))
	case t.reads:
		return fail(fmt.Errorf("a query may run more than once and cannot send messages; use node.Declare or node.On for its handler: %w",
			segue.ErrBadRequest))
	}

	to, k, err := t.h.names.Find(address)
	if err != nil {
		return fail(err)
	}

	h, message, err := k.Route(message)
	if err != nil {
		return fail(err)
	}

	if h.Query {
		return fail(fmt.Errorf("%q is a query, and the reply to a sent message is discarded: %w", h.Name, segue.ErrBadRequest))
	}

	body, err := codec.EncodeBody(h.Name, h.Message, message)
	if err != nil {
		return fail(err)
	}

	body.Value = nil // keep only the encoding, since the outbox may move to another node
	sent := handoff.Outgoing{To: to.String(), Request: handoff.Request{Client: OnceID(to, rand.Text()), N: 1, Base: 1, Body: body}}
	if err := t.reserve(&sent); err != nil {
		return fail(err)
	}

	t.handler.NoteCallee(h)
	t.extras.sent = append(t.extras.sent, sent)

	return nil
}

// OnceID hashes an idempotency key into the client ID by which retries are recognized. It is zero for "".
func OnceID(to segue.Address, id string) (c handoff.ClientID) {
	if id == "" {
		return c
	}

	sum := sha256.Sum256([]byte(to.String() + "\x00" + id))
	c[0] = handoff.ClientOnce
	copy(c[1:], sum[:])

	return c
}

// onlyMessages reports whether a process is kept only for its messages, or for a restore.
func (p *process) onlyMessages() bool { return p.Is(image.Ended|image.Staged) && p.Remains() }

// notifyOutbox schedules the delivery of the messages of a process.
func (h *Host) notifyOutbox(p *process) {
	if len(p.Outbox()) == 0 {
		return
	}

	p.mu.Lock()
	h.resendable.set(p, &p.resends, slices.Concat(h.resendable.get(p), p.Outbox()))
	p.mu.Unlock()

	h.OutboxReady(p.Addr)
}

// listOutbox replies with the undelivered messages and their crash histories.
func (*Host) listOutbox(p *process, e *handoff.Effect) handoff.Ran {
	list := p.Outbox()

	if len(p.Notes()) > 0 {
		list = slices.Clone(list)
		for i := range list {
			list[i].Note = p.Notes()[crashNoteKey(list[i].Request.Client)]
		}
	}

	return answer(e, list)
}

// removeSent removes delivered messages from the outbox.
func (*Host) removeSent(p *process, _ *handoff.Effect, ids *[]handoff.ClientID) handoff.Ran {
	sent := make(map[handoff.ClientID]bool, len(*ids))
	for _, id := range *ids {
		sent[id] = true
		p.deleteMessageNotes(id)
	}

	p.SetOutbox(slices.DeleteFunc(slices.Clone(p.Outbox()), func(o handoff.Outgoing) bool { return sent[o.Request.Client] }))

	return handoff.Ran{}
}
