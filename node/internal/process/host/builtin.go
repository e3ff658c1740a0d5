package host

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// The reserved messages, besides those of package handoff, such as [handoff.MessageReset]. They are part of the
// wire format. No kind can define them, and no gateway can send them, since its bodies are JSON.
const (
	OutboxMessage    = "$outbox"    // the reply lists the undelivered messages
	SentMessage      = "$sent"      // the body lists the IDs of delivered messages
	AttemptMessage   = "$try"       // the body is an [Attempt], the reply a timer's ID
	ListDeadMessage  = "$dead"      // the reply is a list of [DeadLetter]
	EditDeadMessage  = "$dead-edit" // the body is a [deadletter.Edit], the reply a [deadletter.Edited]
	ProbationMessage = "$probation" // the body is a [ProbationStep]
	ActivateMessage  = "$activate"  // retries an activation hook that is suspected of a crash
	LoadMessage      = "$load"      // creates a process with its kind's loader, for a query, which cannot write
	RewriteMessage   = "$rewrite"   // a command after which the process is stored and mirrored whole
	CaptureMessage   = "$state"     // the reply is the state, or a [CaptureOffer]

	inspectMessage = "segue.copy" // reserved only for the node-local client [handoff.ClientCopy]
)

// A builtin is a turn that runs no handler.
type builtin struct {
	name    string // the message's name, or the timer's ID
	timer   bool
	codec   handoff.Codec // the codec that the body must have
	access  Access
	upkeep  bool                    // the turn writes, but changes neither the state nor the timers
	held    bool                    // the turn may run on a node that only holds the process
	in      image.Condition         // the conditions in which the turn may run
	defined func(k *kind.Kind) bool // whether a kind has this turn; nil for all kinds, even unknown ones
	run     func(h *Host, p *process, e *handoff.Effect) handoff.Ran
	command func(Process) handoff.Ran // instead of run
}

func (b *builtin) call(h *Host, p *process, e *handoff.Effect, token segue.Token) handoff.Ran {
	if b.command != nil {
		return b.command(Process{Entry: (*Entry)(p), Effect: e, h: h, token: token})
	}

	return b.run(h, p, e)
}

// Access says how a built-in turn uses its process.
type Access uint8

// The types of access.
const (
	Reads    Access = iota
	Writes          // it must be numbered, and so is mirrored and stored
	Observes        // a read that neither activates the process nor counts as its use, and loads it only if needed
)

// Sets of conditions in which a built-in turn may run.
const (
	serving  = image.Live | image.Ended | image.Lost // handlers run in these; the replica refuses calls until a loss is accepted
	Unstaged = serving | image.Poisoned | image.Parked
	Always   = Unstaged | image.Staged
)

// builtins lists the host's own built-in turns. A test compares them with docs/internals/records.md.
var builtins = []builtin{
	{name: OutboxMessage, held: true, in: Unstaged, run: (*Host).listOutbox},
	{
		name:   SentMessage,
		codec:  handoff.CodecMsgpack,
		access: Writes,
		upkeep: true,
		held:   true,
		in:     Unstaged,
		run:    withBody((*Host).removeSent),
	},
	{name: AttemptMessage, codec: handoff.CodecMsgpack, access: Writes, in: Unstaged, run: withBody((*Host).attempt)},
	{name: ListDeadMessage, held: true, in: Unstaged, run: (*Host).listDeadLetters},
	{name: EditDeadMessage, codec: handoff.CodecMsgpack, access: Writes, in: Unstaged, run: withBody((*Host).editDeadLetters)},
	{
		name:   ProbationMessage,
		codec:  handoff.CodecMsgpack,
		access: Writes,
		upkeep: true,
		in:     Unstaged,
		run:    withBody((*Host).recordProbation),
	},
	{name: ActivateMessage, in: Unstaged, run: (*Host).arrive},
	{name: LoadMessage, access: Writes, in: serving, defined: func(k *kind.Kind) bool { return k.Load != nil }, run: (*Host).runLoader},
	{name: handoff.MessageReset, access: Writes, in: Unstaged, run: (*Host).reset},
	{name: CaptureMessage, in: image.Live, run: (*Host).capture},
	{name: inspectMessage, access: Observes, in: Always, run: (*Host).runInspection},
	{name: arrivalTimer, timer: true, in: Unstaged, run: (*Host).arrive},
	{
		name:    idleTimer,
		timer:   true,
		access:  Writes,
		in:      Unstaged,
		defined: func(k *kind.Kind) bool { return k.IdleTimeout > 0 },
		run:     (*Host).expire,
	},
	{
		name:   handoff.SaveTimer,
		timer:  true,
		access: Writes,
		upkeep: true,
		held:   true,
		in:     Always,
		run:    func(*Host, *process, *handoff.Effect) handoff.Ran { return handoff.Ran{} },
	},
}

// builtinOf returns nil if a turn is for a handler. The kind is nil if it is unknown.
func (h *Host) builtinOf(k *kind.Kind, e *handoff.Effect) *builtin {
	body := &e.Request.Body
	name, timer := body.Name, body.Name == ""

	if timer {
		name = e.Timer
	} else if name[0] != '$' && e.Request.Client[0] != handoff.ClientCopy {
		return nil
	}

	for i := range h.builtins {
		b := &h.builtins[i]

		switch {
		case b.name != name || b.timer != timer || b.codec != body.Codec:
		case b.access == Writes && !numbered(e), b.access == Observes && numbered(e):
		case b.defined == nil || (k != nil && b.defined(k)):
			return b
		}
	}

	return nil
}

// runTurn loads a process and, if its condition allows, runs b or else a handler.
func (h *Host) runTurn(p *process, b *builtin, e *handoff.Effect, token segue.Token, ran *execution) handoff.Ran {
	var unreadable error
	if p.need(b, e) != NeedCheck || p.in != nil || !p.ready() {
		unreadable = h.load(p)
	}

	h.noteParked(p)

	condition := p.Condition()
	if unreadable != nil {
		condition = image.Parked
	}

	switch {
	case b != nil && condition&b.in != 0:
		res := b.call(h, p, e, token)
		res.Exists = p.Remains()

		if b.access == Writes {
			h.tallies.Delete(p)
		}

		if b.upkeep && res.Refusal == "" {
			p.mu.Lock()
			p.Maintained(e.Ver)
			p.mu.Unlock()
		}

		return res
	case b == nil && condition&serving != 0 && p.kind != nil:
		return h.runHandler(p, e, token, ran)
	}

	res := refuse(h.unavailable(p, unreadable))
	res.Noop = condition == image.Staged

	return res
}

// unavailable returns why the condition of a process allows no turn.
func (h *Host) unavailable(p *process, unreadable error) error {
	switch {
	case unreadable != nil:
		return fmt.Errorf("%s%w; %w", wiretext.Parked(p.Addr), unreadable, segue.FromCode(segue.ErrPoisoned.Code(), wiretext.ParkedAdvice))
	case p.Is(image.Staged):
		return fmt.Errorf(`%s waits for a restore to finish; if it was interrupted, run "segue restore" again: %w`, p.Addr, segue.ErrRetry)
	case p.kind == nil && p.Remains():
		return fmt.Errorf("this release does not define kind %s: %w", p.Addr.Kind, segue.ErrKindNotServed)
	case p.kind == nil:
		return kind.Unknown(h.kinds, p.Addr.Kind)
	case p.Is(image.Poisoned):
		return fmt.Errorf(`%s: %s; "segue processes put" resumes it, and "segue processes reset" recreates it: %w`,
			p.Addr, p.PanicText(), segue.ErrPoisoned)
	}

	return NotFound(p.Addr)
}

// NotFound returns the error for a process that does not exist.
func NotFound(addr segue.Address) error {
	return fmt.Errorf("%s does not exist: %w", addr, segue.ErrNotFound)
}

// withBody adapts a built-in turn whose request has a body.
func withBody[T any](run func(*Host, *process, *handoff.Effect, *T) handoff.Ran) func(*Host, *process, *handoff.Effect) handoff.Ran {
	return func(h *Host, p *process, e *handoff.Effect) handoff.Ran {
		body, err := codec.Decode[T](e.Request.Body.Bytes)
		if err != nil {
			return skip(err)
		}

		return run(h, p, e, body)
	}
}

// answer is the outcome of a built-in turn with a reply.
func answer[T any](e *handoff.Effect, reply T) handoff.Ran {
	b, err := wire.AppendState(nil, reply)
	if err != nil {
		return refuse(err)
	}

	return handoff.Ran{Reply: handoff.Reply{Body: handoff.Body{Name: e.Request.Body.Name, Codec: handoff.CodecMsgpack, Bytes: b}}}
}

// refuse is the outcome of a turn that was not run.
func refuse(err error) handoff.Ran {
	return handoff.Ran{Refusal: segue.CodeOf(err), Detail: err.Error()}
}

// skip is a refusal that does not count as a turn.
func skip(err error) handoff.Ran {
	return handoff.Ran{Refusal: segue.CodeOf(err), Detail: err.Error(), Noop: true}
}

// noop is the outcome of a turn that had nothing to do.
func noop() handoff.Ran { return handoff.Ran{Refusal: segue.ErrNotFound.Code(), Noop: true} }
