package host

import (
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/codec"
)

// What ends a node may be a timer, or a message of one process to another. Both are a part
// of the state and go on with it, so that they would end one node after the other. Whoever
// takes a process over from a dead node therefore suspects its timers that were due, and
// its messages: they are risks. Each is tried once more. Before that the process notes it,
// in the record that its next mirror has. So whoever takes over from there knows what two
// nodes have died with, and gives it up. See docs/design/processes.md#poison-messages.

// The entries of a record that name the risks of its process. They are wire.
const (
	riskyTimer   = "risk/timer/"   // and the id of the timer. Says tried, or nothing yet
	timerCrashes = "risk/crashes/" // and the id of a durable timer. Has one byte for each failed retry
	riskyMessage = "risk/message/" // and the client of the request, in hex. Has its [CrashHistory]
	riskyHere    = "risk/here/"    // likewise, while the node of the sender runs it: its toll unless that dies
)

// What such an entry says.
const (
	tried    = "tried"    // the node that has the process fires the timer again
	orphaned = "orphaned" // the node that had the sender died, perhaps with the message
)

// AttemptMessage has a process note what is tried next: the message in the body or, if there is
// none, the timer that the answer names. It is wire, see [OutboxMessage].
const AttemptMessage = "$try"

// Attempt is the body of that.
type Attempt struct {
	Message handoff.ClientID `msgpack:"m"`
	Note    []byte           `msgpack:"n"` // its [CrashHistory]
}

// What set a timer may come again after a death, because the mirror had not heard of it
// yet. So for a while those timers are risks, too, that a process sets for the next moment.
const (
	riskyFor    = 2 * MirrorWait
	riskyWithin = time.Second
)

func crashNoteKey(c handoff.ClientID) string { return riskyMessage + hex.EncodeToString(c[:]) }
func localNoteKey(c handoff.ClientID) string { return riskyHere + hex.EncodeToString(c[:]) }

// notes returns what the process notes in its record: mostly nothing, and then it has no
// risks. As for all that follows, only who may touch its state may call it.
func (p *process) notes() map[string][]byte {
	if r := p.metadata(); r != nil {
		return r.Ext
	}

	return nil
}

func (p *process) setNote(name, note string) {
	p.amend(func(r *handoff.Record) { r.Ext = marked(r.Ext, name, note) })
}

// deleteNote notes that something is no risk any more.
func (p *process) deleteNote(name string) {
	if _, ok := p.notes()[name]; !ok {
		return
	}

	p.amend(func(r *handoff.Record) {
		r.Ext = maps.Clone(r.Ext)
		delete(r.Ext, name)
	})
}

// deleteTimerNote is forgive for a timer that has fired, or is another one now.
func (p *process) deleteTimerNote(id string) {
	if len(p.notes()) > 0 { // hardly ever
		p.deleteNote(riskyTimer + id)
		p.deleteNote(timerCrashes + id)
		p.deleteNote(extPeriod + id)
	}
}

// inherit notes whether a process comes from a dead node.
func (h *Host) inherit(p *process, e *handoff.Effect) {
	if p.orphan = e.Died; p.orphan {
		h.orphaned[p.shard].Store(h.now())
	}
}

// suspect finds the risks among what came with a process, and gives those timers up that two
// nodes have died with. Messages are given up by who delivers them.
func (h *Host) suspect(p *process) {
	died := p.orphan
	if p.orphan = false; !died && len(p.notes()) == 0 {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		t.held = false
		note, known := p.notes()[riskyTimer+id]

		switch {
		case t.due > h.now():
		case died && string(note) == tried && h.Durable[p.addr.Kind] && MaxCrashes+len(p.notes()[timerCrashes+id]) < MaxDurableCrashes:
			p.setNote(timerCrashes+id, string(p.notes()[timerCrashes+id])+"x")
			p.setNote(riskyTimer+id, "")
		case died && string(note) == tried:
			h.timers.disarm(t)
			delete(p.timers, id)
			p.deleteTimerNote(id)
			h.TimerDropped()
			h.log.Error("dropping a timer that may have crashed two nodes: check their logs",
				"process", p.addr.String(), "timer", id, "message", t.body.Name)
		case died || known:
			p.setNote(riskyTimer+id, "")
		}
	}

	for _, o := range p.outbox() {
		p.suspectMessage(o.Request.Client, died)
	}

	h.suspectActivation(p, died)
}

// suspectMessage counts the node that the process comes from against a message, if it died.
func (p *process) suspectMessage(id handoff.ClientID, died bool) {
	_, known := p.notes()[crashNoteKey(id)]
	spared, here := p.notes()[localNoteKey(id)]

	switch {
	case died && !known:
		p.setNote(crashNoteKey(id), orphaned)
	case here && !died:
		p.setNote(crashNoteKey(id), string(spared))
	}

	if here {
		p.deleteNote(localNoteKey(id))
	}
}

// recordCrashes has a process note the crash history of a message. If this node is to run it, no caller
// will be left to tell its death from its silence: whoever takes over has to.
func (h *Host) recordCrashes(p *process, id handoff.ClientID, note []byte) {
	p.deleteNote(localNoteKey(id))
	p.setNote(crashNoteKey(id), string(note))

	c := DecodeCrashHistory(note)
	if !slices.Contains(c.Had, h.self) {
		return
	}

	c.Clear(h.self)

	if spared, err := wire.Marshal(&c); err == nil {
		p.setNote(localNoteKey(id), string(spared))
	}
}

// holds reports whether a timer that is due must not fire yet: it is a risk, and will be
// tried. One whose message this release does not know ends nobody. The lock of p is held.
func (h *Host) holds(p *process, t *timer) bool {
	if len(p.notes()) == 0 {
		return false // nearly always
	}

	note, risky := p.notes()[riskyTimer+t.id]
	if t.held = risky && string(note) != tried && p.kind.Handlers[t.body.Name] != nil; t.held {
		h.RetryTimers(p.addr)
	}

	return t.held
}

// annotatedOutbox returns the messages of a process for who delivers them.
func (p *process) annotatedOutbox() []handoff.Outgoing {
	sent := p.outbox()
	if len(p.notes()) == 0 {
		return sent
	}

	sent = slices.Clone(sent)
	for i := range sent {
		sent[i].Note = p.notes()[crashNoteKey(sent[i].Request.Client)]
	}

	return sent
}

// recordAttempt notes what is tried next, and returns the timer if it is one: that which was due
// first, "" if there is none.
func (h *Host) recordAttempt(p *process, next *Attempt) string {
	if next.Message != (handoff.ClientID{}) {
		if slices.ContainsFunc(p.outbox(), func(o handoff.Outgoing) bool { return o.Request.Client == next.Message }) {
			h.recordCrashes(p, next.Message, next.Note)
		}

		return ""
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	var first *timer

	for _, t := range p.timers {
		if t.held && (first == nil || t.due < first.due) {
			first = t
		}
	}

	if first == nil {
		return ""
	}

	p.setNote(riskyTimer+first.id, tried) // it stays held until it fires, since the answer may be lost

	return first.id
}

// DecodeTimerID reads the answer to a [AttemptMessage].
func DecodeTimerID(answer *handoff.Body) (timer string, err error) {
	l := codec.Limits()
	l.AnyText = true // a service has named it

	err = wire.Unmarshal(answer.Bytes, &timer, l)

	return timer, err
}
