package host

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/image"
)

// A partial restore stages and releases processes like a full one. Its steps also reach lost and
// parked processes, and the turn that stages a process decides whether it may be overwritten.

// A Presence says how much of a process the cluster has. The values are wire, and ordered.
type Presence uint8

// The presences.
const (
	Lost    Presence = iota + 1 // lost with a node, or staged
	Absent                      // it has ended, was never created, or its loss was accepted
	Present                     // live, parked or poisoned
)

// A RecoverStep is the body of a [handoff.MessageRecover]. It is wire.
type RecoverStep struct {
	Step RestoreStep `msgpack:"s"`
	// Overwrite is the highest presence that Stage replaces. A higher one is refused with [segue.ErrRefused].
	Overwrite Presence `msgpack:"o"`
	// Together has, for Release, the receivers of the saved messages that are restored too.
	Together []string `msgpack:"t"`
}

const doubtfulDelivery = "restored from a backup without its receiver, which may have received it since"

// presence returns how much there is of a process. The protocol knows whether it is lost.
func (p *process) presence(lost bool) Presence {
	switch {
	case p.Is(image.Live):
		return Present
	case lost || p.Is(image.Staged):
		return Lost
	case p.Is(image.Parked|image.Poisoned) || p.in != nil:
		return Present
	}

	return Absent
}

func (h *Host) runRecoverStep(p *process, e *handoff.Effect, q *RecoverStep) handoff.Ran {
	var err error

	switch step := &q.Step; {
	case step.Action == Stage && p.presence(e.Lost) > q.Overwrite:
		err = fmt.Errorf("%s is in use and was kept: %w", p.Addr, segue.ErrRefused)
	case step.Action == Stage:
		err = h.stage(p, step)
	case step.Action == Release && p.staging().Backup == step.Backup:
		err = h.release(p, e, func(saved *image.Content) error { return mergeMessages(saved, &p.Content, q.Together) })
	default:
		return h.runRestoreStep(p, e, step)
	}

	if err != nil {
		return skip(err)
	}

	return handoff.Ran{}
}

// mergeMessages prepares the messages of a saved process for a running cluster. Those that it has
// now stay as they are. A saved one is sent only if its receiver returns to the same backup, and then
// under a new ID, because the receiver may remember a delivery that the restore has undone.
func mergeMessages(saved, now *image.Content, together []string) error {
	dead, err := DecodeDeadLetters(now.DeadLetters())
	if err != nil {
		return err
	}

	savedDead, err := DecodeDeadLetters(saved.DeadLetters())
	if err != nil {
		return err
	}

	held := map[handoff.ClientID]bool{}
	for _, d := range dead {
		held[d.ID] = true
	}

	for _, o := range now.Outbox() {
		held[o.Request.Client] = true
	}

	dead = append(dead, slices.DeleteFunc(savedDead, func(d DeadLetter) bool { return held[d.ID] })...)

	var outbox []handoff.Outgoing

	for _, o := range saved.Outbox() {
		switch {
		case held[o.Request.Client]:
		case slices.Contains(together, o.To):
			o.Request.Client = OnceID(saved.Addr, rand.Text())
			outbox = append(outbox, o)
		default:
			dead = append(dead, DeadLetter{ID: o.Request.Client, At: time.Now().UnixMilli(), Reason: doubtfulDelivery, To: o.To, Body: o.Request.Body})
		}
	}

	saved.SetOutbox(append(outbox, now.Outbox()...))

	if len(dead) == 0 {
		return nil
	}

	encoded, err := wire.AppendState(nil, dead)
	saved.SetDeadLetters(encoded)

	return err
}
