package operator

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A partial restore returns selected processes to their state in a backup. Like a full restore (see staging.go),
// it first stages each saved record and then releases it to be served. Its steps also reach lost and parked
// processes, and the turn that stages a process decides whether that process may be overwritten.

// A Presence says whether a process is lost, absent or present. The values are ordered, and part of the wire
// format.
type Presence uint8

// The presences.
const (
	Lost    Presence = iota + 1 // lost with a node, or staged
	Absent                      // it has ended, was never created, or its loss was accepted
	Present                     // live, parked or poisoned
)

// A RecoverStep is the body of a [handoff.MessageRecover]. It is part of the wire format.
type RecoverStep struct {
	Step RestoreStep `msgpack:"s"`
	// Overwrite is the highest presence that Stage replaces. A higher one is refused with [segue.ErrRefused].
	Overwrite Presence `msgpack:"o"`
	// Newer is the provenance of the saved record, and lets Stage also replace a process that is [image.Outdated] by it.
	Newer *image.Provenance `msgpack:"n,omitempty"`
	// Together lists, for a Release step, the receivers of this process's messages that are restored too.
	Together []string `msgpack:"t"`
	// Rewind is set for Release.
	Rewind *Rewind `msgpack:"w,omitempty"`
}

// A Rewind returns the messages between restored processes to their state in the backup. It is part of the wire
// format.
type Rewind struct {
	// Salt is the same for all processes of one restore. The new IDs of saved messages derive from it.
	Salt string `msgpack:"s"`
	// Resent has the saved IDs of the messages that restored senders have for this process.
	Resent []handoff.ClientID `msgpack:"r"`
	// Withdrawn has the IDs of the messages to this process that those senders remove from their outboxes. The
	// process must ignore them, because their delivery may already be in progress.
	Withdrawn []handoff.ClientID `msgpack:"w"`
}

// presenceOf classifies a process. Only the handoff protocol knows whether it is lost, so the caller passes that.
func presenceOf(p host.Process, lost bool) Presence {
	_, unopened := p.Unopened()

	switch {
	case p.Is(image.Live):
		return Present
	case lost || p.Is(image.Staged):
		return Lost
	case p.Is(image.Parked|image.Poisoned) || unopened:
		return Present
	}

	return Absent
}

// outdated reports whether a saved record, whose provenance may be nil, has every write of a process and more.
func outdated(p host.Process, saved *image.Provenance) bool {
	now := BackupReply{Resumed: image.ProvenanceOf(p.Notes()), Ver: p.Effect.Ver}

	return now.Against(saved) == image.Outdated
}

// runRecoverStep runs one step of a partial restore. For a Stage step, it returns the process's outbox and dead
// letters, if there are any.
func (o *Service) runRecoverStep(p host.Process, q *RecoverStep) (*Pending, error) {
	switch step := &q.Step; {
	case step.Action == Stage && presenceOf(p, p.Effect.Lost) > q.Overwrite && !outdated(p, q.Newer):
		return nil, fmt.Errorf("%s is in use and was kept: %w", p.Addr, segue.ErrRefused)
	case step.Action == Stage:
		if err := o.stage(p, step); err != nil {
			return nil, err
		}

		return pendingOf(&p.Content), nil
	case step.Action == Release && stagingOf(p).Backup == step.Backup:
		return nil, o.release(p, step.Since, func(saved *savedProcess) error { return newMerge(saved, q).run(&p.Content) })
	default:
		_, err := o.runRestoreStep(p, step)

		return nil, err
	}
}

// Pending lists the messages that a process holds. It is part of the wire format.
type Pending struct {
	Outbox []PendingMessage `msgpack:"o"`
	Dead   []string         `msgpack:"d"` // the receivers of its dead letters
}

// A PendingMessage is a message of an outbox without its content. It is part of the wire format.
type PendingMessage struct {
	To string           `msgpack:"t"`
	ID handoff.ClientID `msgpack:"i"`
}

// pendingOf returns nil if a process has no messages.
func pendingOf(c *image.Content) *Pending {
	dead, _ := image.DecodeDeadLetters(c.DeadLetters()) // the Release step reports this error
	if len(dead)+len(c.Outbox()) == 0 {
		return nil
	}

	var pending Pending

	for _, o := range c.Outbox() {
		pending.Outbox = append(pending.Outbox, PendingMessage{To: o.To, ID: o.Request.Client})
	}

	for i := range dead {
		pending.Dead = append(pending.Dead, dead[i].To)
	}

	slices.Sort(pending.Dead)
	pending.Dead = slices.Compact(pending.Dead)

	return &pending
}
