package host

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/codec"
)

// Messages that processes send to each other are part of the state of the sender until
// they are answered: they change nodes with it, and its mirror has them. Who delivers
// them is a client like others. It asks the sender for them with a declared read, whose
// answer shows only what cannot be undone any more, sends each to its receiver under an
// id that is recognized if it comes again, and tells the sender that it may forget them.
// See docs/design/processes.md#messages-between-processes.

const (
	// MaxSent is the number of messages of one process that were not answered yet.
	MaxSent = 1024
	// MaxSentBytes is how many bytes these may have in all.
	MaxSentBytes = 1 << 20
)

// WantNothing is the version of the reply that is wanted by who sends a message. Releases
// that do not know it give the newest.
const WantNothing = math.MaxUint32

// What the sender is asked. These names are wire. No message of a kind can have them,
// and only nodes can ask: what a gateway sends is JSON.
const (
	OutboxMessage = "$outbox" // a read: which messages wait?
	SentMessage   = "$sent"   // the body lists the ids of those that do not any more
)

// Send adds a message to the outbox.
func (t *Turn) Send(address string, message any) error {
	fail := func(err error) error { return fmt.Errorf("message from %s to %s: %w", t.p.addr, address, err) }

	switch {
	case t.returned:
		return fail(fmt.Errorf("the Turn's handler has already returned; send from within the handler, or use Call: %w", segue.ErrBadRequest))
	case t.reads:
		return fail(fmt.Errorf("a query may run more than once and cannot send messages; register the handler with node.On: %w", segue.ErrBadRequest))
	}

	to, k, err := t.h.Names.Find(address)
	if err != nil {
		return fail(err)
	}

	h, err := k.handlerOf(message)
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

	body.Value = nil // it may travel
	waiting, r := t.p.outbox(), t.ensureExtras()

	if n := len(waiting) + len(r.sent); n >= MaxSent {
		return fail(fmt.Errorf("its outbox has reached the limit of %d undelivered messages: %w", n, segue.ErrMailboxFull))
	}

	if n := bytesOf(waiting) + bytesOf(r.sent) + len(body.Bytes); n > MaxSentBytes {
		return fail(fmt.Errorf("its outbox would hold %d bytes, at most %d are allowed: %w", n, MaxSentBytes, segue.ErrMailboxFull))
	}

	if n := len(t.p.deadLetters()); n >= MaxDeadLetterBytes {
		return fail(fmt.Errorf("the sender holds %d bytes of dead letters; retry or discard them with \"segue dead-letters\": %w", n, segue.ErrMailboxFull))
	}

	r.sent = append(r.sent, handoff.Outgoing{To: to.String(), Request: handoff.Request{Client: OnceID(to, rand.Text()), N: 1, Base: 1, Body: body}})

	return nil
}

// OnceID returns the client that a request with an id of its own is to a process, zero
// without an id.
func OnceID(to segue.Address, id string) (c handoff.ClientID) {
	if id == "" {
		return c
	}

	sum := sha256.Sum256([]byte(to.String() + "\x00" + id))
	c[0] = handoff.ClientOnce
	copy(c[1:], sum[:])

	return c
}

func bytesOf(list []handoff.Outgoing) (n int) {
	for i := range list {
		n += len(list[i].Request.Body.Bytes)
	}

	return n
}

// outbox returns the messages of the process that were not answered yet. It is part of
// the state: only who may touch that may call it. What is in the list never changes; only
// the process appends to it.
func (p *process) outbox() []handoff.Outgoing {
	if r := p.metadata(); r != nil {
		return r.Outbox
	}

	return nil
}

// setOutbox replaces those messages.
func (p *process) setOutbox(list []handoff.Outgoing) {
	if len(list) > 0 || len(p.outbox()) > 0 {
		p.amend(func(r *handoff.Record) { r.Outbox = list })
	}
}

// remains reports whether there is something that has to go on: a state or why there is
// none, or messages that are still to be delivered.
func (p *process) remains() bool {
	return p.exists() || p.poisoned() != "" || p.hasMessages()
}

// onlySent reports whether the process has ended, and is there for its messages only.
func (p *process) onlySent() bool { return p.hasMessages() && !p.exists() && p.poisoned() == "" }

// notifyOutbox has the messages delivered of a process that runs here again.
func (h *Host) notifyOutbox(p *process) {
	if len(p.outbox()) == 0 {
		return
	}

	p.mu.Lock()
	h.resendable.set(p, p.outbox(), true)
	p.mu.Unlock()

	h.OutboxReady(p.addr)
}

// runBuiltin carries out a turn that is about the messages of a process, and reports whether it
// was one.
func (h *Host) runBuiltin(p *process, e *handoff.Effect) (res handoff.Ran, ok bool) {
	if e.Request == nil {
		return res, false
	}

	b := &e.Request.Body

	switch {
	case b.Name == OutboxMessage && b.Codec == handoff.CodecNone:
		_ = h.load(p) // messages are there, even if this release cannot read the state
		res = answerWith(b, p.annotatedOutbox())
	case b.Name == ListDeadMessage && b.Codec == handoff.CodecNone:
		_ = h.load(p)
		res.Reply.Body = handoff.Body{Name: b.Name, Codec: handoff.CodecMsgpack, Bytes: p.deadLetters()}
	case b.Name == EditDeadMessage && b.Codec == handoff.CodecMsgpack:
		_ = h.load(p)
		res = h.editDeadLetters(p, b)
	case b.Name == ProbationMessage && b.Codec == handoff.CodecMsgpack:
		_ = h.load(p)
		res = h.recordProbation(p, b)
	case b.Name == AttemptMessage && b.Codec == handoff.CodecMsgpack:
		_ = h.load(p)

		var next Attempt
		if err := wire.Unmarshal(b.Bytes, &next, codec.Limits()); err != nil {
			return refuse(fmt.Errorf("%w: %w", segue.ErrBadRequest, err)), true
		}

		res = answerWith(b, h.recordAttempt(p, &next))
	case b.Name == SentMessage && b.Codec == handoff.CodecMsgpack:
		_ = h.load(p)

		var ids []handoff.ClientID
		if err := wire.Unmarshal(b.Bytes, &ids, codec.Limits()); err != nil {
			return refuse(fmt.Errorf("%w: %w", segue.ErrBadRequest, err)), true
		}

		taken := make(map[handoff.ClientID]bool, len(ids))
		for _, id := range ids {
			taken[id] = true

			if len(p.notes()) > 0 {
				p.deleteNote(crashNoteKey(id))
				p.deleteNote(localNoteKey(id))
			}
		}

		p.setOutbox(slices.DeleteFunc(slices.Clone(p.outbox()), func(o handoff.Outgoing) bool { return taken[o.Request.Client] }))
	default:
		return res, false
	}

	res.Exists = p.remains()

	return res, true
}

// answerWith is the outcome of a turn that tells something to another node.
func answerWith(asked *handoff.Body, v any) (res handoff.Ran) {
	b, err := wire.AppendState(nil, v)
	if err != nil {
		return refuse(err)
	}

	res.Reply.Body = handoff.Body{Name: asked.Name, Codec: handoff.CodecMsgpack, Bytes: b}

	return res
}

// sealOutbox puts the messages of a record into a version that the other end knows, as
// far as there is one. It goes on with them.
func (h *Host) sealOutbox(to handoff.Peer, r *handoff.Record) {
	if len(r.Outbox) == 0 {
		return
	}

	r.Outbox = slices.Clone(r.Outbox)

	for i := range r.Outbox {
		o := &r.Outbox[i]
		if addr, err := segue.ParseAddress(o.To); err == nil {
			h.downgrade(to, addr, &o.Request.Body)
		}
	}
}
