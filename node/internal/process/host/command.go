package host

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A Command is a reserved message that another package implements. Its turn runs no handler.
type Command struct{ builtin builtin }

// ErrNoop makes the host refuse the request of a command with [segue.ErrNotFound] and no detail.
var ErrNoop = errors.New("nothing to do")

// NewCommand returns a command that may run in some conditions of a process. Its name begins with
// "$" and its body is a Q. If run returns nil and no error, the reply is empty. If it fails, it must
// leave the process unchanged: the request is refused, and does not count as a turn.
func NewCommand[Q, R any](name string, access Access, in image.Condition, run func(Process, *Q) (*R, error)) Command {
	turn := func(x Process) (res handoff.Ran) {
		q, err := codec.Decode[Q](x.Effect.Request.Body.Bytes)
		if err != nil {
			return skip(err)
		}

		switch reply, err := run(x, q); {
		case errors.Is(err, ErrNoop):
			return noop()
		case err != nil:
			return skip(err)
		case reply != nil:
			res = answer(x.Effect, reply)
		}

		res.Noop = access == Observes

		return res
	}

	return Command{builtin{name: name, codec: handoff.CodecMsgpack, access: access, in: in, command: turn}}
}

// EvenIfHeld returns a command that also runs on a node that only holds its processes. It must run no code of the service.
func (c Command) EvenIfHeld() Command {
	c.builtin.held = true

	return c
}

// Register adds commands, before the first effect.
func (h *Host) Register(commands ...Command) {
	for _, c := range commands {
		h.builtins = append(h.builtins, c.builtin)
	}
}

// A Process gives a command one process, until the command returns.
type Process struct {
	*Entry

	Effect *handoff.Effect // the effect that started the turn
	h      *Host
	token  segue.Token
}

// A TimerInfo is a timer without the content of its message.
type TimerInfo struct {
	ID, Message string
	Due         time.Duration // negative if it is overdue
	Period      time.Duration
}

func (x Process) process() *process { return (*process)(x.Entry) }

// Open parses any record and chunks that have arrived for the process, without decoding the state.
func (x Process) Open() error { return x.h.open(x.process()) }

// Load opens the process and decodes its state. If this release cannot, the process is parked.
func (x Process) Load() error {
	err := x.h.load(x.process())
	x.h.noteParked(x.process())

	return err
}

// Encode returns the image of the process, with its timers.
func (x Process) Encode(to image.Audience, env image.Envelope) (image.Image, error) {
	return x.h.encode(x.process(), to, env)
}

// Timers lists the timers in no order.
func (x Process) Timers() (list []TimerInfo) {
	p, now := x.process(), x.h.now()

	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		list = append(list, TimerInfo{ID: id, Message: t.body.Name, Due: time.Duration(t.due - now), Period: p.periodOf(id)})
	}

	return list
}

// Admit returns an error if the process does not exist and may not be created now.
func (x Process) Admit() error { return x.h.admit(x.process()) }

// Replace gives the process another state. Its timers and messages stay, and its activation hook runs again.
func (x Process) Replace(state any) {
	p := x.process()

	p.mu.Lock()
	x.h.forgetParked(p)
	p.in, p.Unweighed = nil, 0
	p.Replace(state)
	p.DeleteNote(riskyActivation)
	p.mu.Unlock()

	x.h.armAll(p) // fire the timers that were refused while there was no state
}

// Clear removes the state and the timers of a process in any condition. Its messages stay.
func (x Process) Clear() { x.h.restart(x.process(), nil) }

// Adopt replaces the process by a record, whose timers resume now.
func (x Process) Adopt(r *handoff.Record) {
	h, p := x.h, x.process()
	h.adopt(p, r)

	_ = image.Isolate(func() error { return h.load(p) }) // on failure it is parked
	h.noteParked(p)

	p.mu.Lock()
	p.Restamp(image.Generation)
	p.mu.Unlock()

	p.adopted = true
	p.opaque = p.opaque && x.Effect.Mode == handoff.Exec
}

// RenewTimers makes the next turn of each timer new work, whose calls run even if their targets remember those of an earlier one.
// A pending retry keeps the cause of its first attempt.
func (x Process) RenewTimers() {
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, t := range x.timers {
		t.cause = cause(rand.Uint64())
	}
}

// DropShelf deletes the shelved state if the proof is valid. Of the shelf's timers, which the caller passes, those that hold
// a message for a retry become dead letters.
func (x Process) DropShelf(proof disposal.Proof, timers []handoff.Timer) {
	if !proof.Valid() {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	x.DeleteNote(handoff.ExtShelf)

	if held := slices.DeleteFunc(timers, func(t handoff.Timer) bool { return !strings.HasPrefix(t.ID, image.HeldPrefix) }); len(held) > 0 {
		x.h.addDeadLetters(x.process(), "a major version ended the process before the message was retried", held...)
	}
}
