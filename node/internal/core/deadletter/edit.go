// Package deadletter selects and edits the undeliverable messages of a process.
package deadletter

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// The wire format of an edit and its reply.
type (
	// Edit adds dead letters, or selects some to retry or discard.
	Edit struct {
		// Add names messages of the outbox that become dead letters. To and Body are omitted, and taken from the
		// outbox.
		Add []image.DeadLetter `msgpack:"n"`
		// IDs or All select dead letters to be retried or, with Discard, deleted.
		IDs     []handoff.ClientID `msgpack:"i"`
		All     bool               `msgpack:"a"`
		Discard bool               `msgpack:"d"`
	}
	// Edited counts the dead letters that an edit removed and left.
	Edited struct {
		Changed uint64 `msgpack:"c"`
		Left    uint64 `msgpack:"l"`
	}
)

// Size returns the bytes that a message takes of its sender's outbox.
func Size(to string, body *handoff.Body) int {
	const overhead = 200

	return overhead + len(to) + len(body.Name) + len(body.Bytes)
}

// Append moves the messages in e.Add from the outbox, which it modifies, to the dead letters. It is idempotent.
func (e *Edit) Append(outbox []handoff.Outgoing, dead []image.DeadLetter) ([]handoff.Outgoing, []image.DeadLetter) {
	added := make(map[handoff.ClientID]image.DeadLetter, len(e.Add))
	for _, d := range e.Add {
		added[d.ID] = d
	}

	outbox = slices.DeleteFunc(outbox, func(o handoff.Outgoing) bool {
		d, found := added[o.Request.Client]
		if found {
			d.To, d.Body = o.To, o.Request.Body
			dead = append(dead, d)
		}

		return found
	})

	return outbox, dead
}

// Remove discards the selected dead letters, or requeues them in order while the outbox stays within a limit in bytes. They keep
// their IDs, so that the receiver recognizes a duplicate if an earlier delivery did take effect.
func (e *Edit) Remove(outbox []handoff.Outgoing, limit int, dead []image.DeadLetter) ([]handoff.Outgoing, []image.DeadLetter, error) {
	named := map[handoff.ClientID]bool{}
	for _, id := range e.IDs {
		named[id] = true
	}

	for i := range outbox {
		limit -= Size(outbox[i].To, &outbox[i].Request.Body)
	}

	var left []image.DeadLetter

	full := false

	for _, d := range dead {
		selected := e.All || named[d.ID]
		delete(named, d.ID)

		switch {
		case !selected:
			left = append(left, d)
		case e.Discard:
		case full || (len(outbox) > 0 && Size(d.To, &d.Body) > limit):
			left, full = append(left, d), true
		default:
			limit -= Size(d.To, &d.Body)
			outbox = append(outbox, handoff.Outgoing{To: d.To, Request: handoff.Request{Client: d.ID, N: 1, Base: 1, Body: d.Body}})
		}
	}

	if i := slices.IndexFunc(e.IDs, func(id handoff.ClientID) bool { return named[id] }); i >= 0 {
		return nil, nil, fmt.Errorf("no dead letter has the ID %x; list them again: %w", e.IDs[i], segue.ErrNotFound)
	}

	if full && len(left) == len(dead) {
		return nil, nil, fmt.Errorf("the outbox is full; retry when pending messages have been delivered: %w", segue.ErrMailboxFull)
	}

	return outbox, left, nil
}
