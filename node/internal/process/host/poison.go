package host

import (
	"encoding/hex"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
)

// A timer or message that crashes its node is part of a process, and would crash each next owner.
// A node that takes a process over from a dead one therefore suspects its due timers and its
// messages. Each is retried once, after the attempt is recorded in the process and so on its
// mirror. If that node dies too, the next drops it. See docs/internals/processes.md#poison-messages.

// The prefixes of the record entries that mark suspects. They are part of the wire format.
const (
	riskyTimer   = "risk/timer/"   // by timer ID: tried, or empty
	timerCrashes = "risk/crashes/" // by ID of a durable timer: one byte for each failed retry
	riskyMessage = "risk/message/" // by request ID in hex: its [crashlog.History], or [crashlog.Orphaned]
	riskyHere    = "risk/here/"    // by request ID in hex: the history to use if the sender's node runs it and survives
)

// tried is the value of a riskyTimer entry once the timer's retry is recorded, so that it may fire.
const tried = "tried"

// An Attempt is the wire format that names the next suspected message to retry. The zero value selects a timer.
type Attempt struct {
	Message handoff.ClientID `msgpack:"m"`
	Note    []byte           `msgpack:"n"` // its [crashlog.History]
}

// If a timer crashes its node before the turn that set it is mirrored, the next owner repeats that turn. For
// riskyFor after taking over from a dead node, new timers that are due within riskyWithin are thus suspects too.
const (
	riskyFor    = 2 * crashlog.MirrorWait
	riskyWithin = time.Second
)

func crashNoteKey(c handoff.ClientID) string { return riskyMessage + hex.EncodeToString(c[:]) }
func localNoteKey(c handoff.ClientID) string { return riskyHere + hex.EncodeToString(c[:]) }

// deleteMessageNotes deletes the notes on a message that has left the outbox.
func (p *process) deleteMessageNotes(id handoff.ClientID) {
	if len(p.Notes()) > 0 { // most processes have none
		p.DeleteNote(crashNoteKey(id))
		p.DeleteNote(localNoteKey(id))
	}
}

// deleteTimerNotes deletes the notes on a timer that has fired, or was canceled or replaced.
func (p *process) deleteTimerNotes(id string) {
	if len(p.Notes()) > 0 { // most processes have none
		p.DeleteNote(riskyTimer + id)
		p.DeleteNote(timerCrashes + id)
		p.DeleteNote(extPeriod + id)
		p.DeleteNote(extRetry + id)
	}
}

// inherit notes whether a process comes from a dead node.
func (h *Host) inherit(p *process, e *handoff.Effect) {
	p.orphan = e.Died
	if e.Died {
		h.orphaned[p.shard].Store(h.now())
	}
}

// suspect marks the suspects of a process that has arrived, and drops the timers that have crashed too many nodes.
// For a message, the router applies that limit when it delivers it.
func (h *Host) suspect(p *process) {
	died := p.orphan
	p.orphan = false

	if !died && len(p.Notes()) == 0 {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.pruneRetryNotes()

	for id, t := range p.timers {
		t.held = false
		note, known := p.Notes()[riskyTimer+id]

		switch {
		case t.due > h.now(): // its handler was not about to run
		case died && string(note) == tried && h.Durable[p.Addr.Kind] &&
			crashlog.MaxCrashes+len(p.Notes()[timerCrashes+id]) < crashlog.MaxDurableCrashes:
			p.SetNote(timerCrashes+id, append(slices.Clip(p.Notes()[timerCrashes+id]), 'x'))
			p.SetNote(riskyTimer+id, nil)
		case died && string(note) == tried:
			h.giveUpTimer(p, t)
		case died || known:
			p.SetNote(riskyTimer+id, nil)
		}
	}

	for _, o := range p.Outbox() {
		p.suspectMessage(o.Request.Client, died)
	}

	h.suspectActivation(p, died)
}

// giveUpTimer ends a timer that has crashed too many nodes. The crashes may have had another cause, so its message
// is kept as a dead letter. The lock of p is held.
func (h *Host) giveUpTimer(p *process, t *timer) {
	if p.dropped || p.kind == nil { // no turn can run here
		return
	}

	t.abandoned = true // only a turn can make the dead letter, because only a turn is mirrored and stored

	h.TimerDropped()
	h.log.Error("dropping a timer that may have crashed two nodes: check their logs",
		"process", p.Addr.String(), "timer", t.id, "message", t.body.Name)
}

// suspectMessage updates a message's crash history by whether the previous node of its sender, p, has died.
func (p *process) suspectMessage(id handoff.ClientID, died bool) {
	_, known := p.Notes()[crashNoteKey(id)]
	spared, here := p.Notes()[localNoteKey(id)]

	switch {
	case died && !known:
		p.SetNote(crashNoteKey(id), []byte(crashlog.Orphaned))
	case here && !died:
		p.SetNote(crashNoteKey(id), spared)
	}

	if here {
		p.DeleteNote(localNoteKey(id))
	}
}

// recordCrashes records the crash history of a message. If this node also runs the receiver, it cannot report its
// own crash, so the history blames it in advance. A second history, without this node, applies if it survives.
func (h *Host) recordCrashes(p *process, id handoff.ClientID, note []byte) {
	p.DeleteNote(localNoteKey(id))
	p.SetNote(crashNoteKey(id), note)

	c := crashlog.Decode(note)
	if !slices.Contains(c.Had, h.self) {
		return
	}

	c.Clear(h.self)

	if spared, err := wire.Marshal(&c); err == nil {
		p.SetNote(localNoteKey(id), spared)
	}
}

// holds reports whether a due timer is a suspect whose attempt is not recorded yet. One whose
// message this release does not know is harmless. The lock of p is held.
func (h *Host) holds(p *process, t *timer) bool {
	if len(p.Notes()) == 0 {
		return false // the common case
	}

	note, risky := p.Notes()[riskyTimer+t.id]

	t.held = risky && string(note) != tried && p.kind.Handlers[t.body.Name] != nil
	if t.held {
		h.RetryTimers(p.Addr)
	}

	return t.held
}

// attempt records the next retry. For a timer it picks the earliest held one, and replies with its ID.
func (h *Host) attempt(p *process, e *handoff.Effect, next *Attempt) handoff.Ran {
	if next.Message != (handoff.ClientID{}) {
		if slices.ContainsFunc(p.Outbox(), func(o handoff.Outgoing) bool { return o.Request.Client == next.Message }) {
			h.recordCrashes(p, next.Message, next.Note)
		}

		return answer(e, "")
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	var first *timer

	for _, t := range p.timers {
		if t.held && (first == nil || t.compare(first) < 0) {
			first = t
		}
	}

	if first == nil {
		return answer(e, "")
	}

	p.SetNote(riskyTimer+first.id, []byte(tried)) // first.held stays set, so a retry after a lost reply picks it again

	return answer(e, first.id)
}

// DecodeTimerID decodes the reply to an [AttemptMessage].
func DecodeTimerID(reply *handoff.Body) (timer string, err error) {
	l := codec.Limits()
	l.AnyText = true // the application chooses timer IDs

	err = wire.Unmarshal(reply.Bytes, &timer, l)

	return timer, err
}
