package api

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// deadCursor returns the cursor that continues a listing at a dead letter. If the sender has no letter with that
// ID, the listing continues at the sender's first letter.
func deadCursor(sender string, id handoff.ClientID) string {
	return hex.EncodeToString(append(id[:], sender...))
}

func parseDeadCursor(cursor string) (sender string, id handoff.ClientID, err error) {
	b, err := hex.DecodeString(cursor)
	if err != nil || (cursor != "" && len(b) <= len(id)) {
		return "", id, fmt.Errorf(`invalid cursor; use "next" of the previous listing: %w`, segue.ErrBadRequest)
	}

	n := copy(id[:], b)

	return string(b[n:]), id, nil
}

// listLetters adds the letters of a sender to a listing, and sets its cursor if they do not fit.
func listLetters(sender string, letters []image.DeadLetter, to *admin.DeadLetters) {
	if space := admin.MaxDeadLetters - len(to.Letters); len(letters) > space {
		letters, to.Next = letters[:space], deadCursor(sender, letters[space].ID)
	}

	for _, d := range letters {
		to.Letters = append(to.Letters, admin.DeadLetter{
			ID: hex.EncodeToString(d.ID[:]), Process: sender, To: d.To, Message: d.Body.Name, Bytes: len(d.Body.Bytes),
			At: time.UnixMilli(d.At).UTC(), Reason: d.Reason,
		})
	}
}

// listWaiting adds to a listing the messages that are still in an outbox because their receiver keeps refusing
// them.
func listWaiting(waiting []outbox.Waiting, to *admin.DeadLetters) {
	if len(waiting) > admin.MaxDeadLetters {
		waiting, to.More = waiting[:admin.MaxDeadLetters], true
	}

	for _, w := range waiting {
		to.Waiting = append(to.Waiting, admin.WaitingMessages{
			Process: w.Sender, To: w.Receiver, Message: w.Message, Count: w.Count, Since: time.UnixMilli(w.Since).UTC(), Reason: w.Reason,
		})
	}
}

// DeadLetters implements [httpapi.AdminBackend].
func (b *Backend) DeadLetters(ctx context.Context, f admin.DeadLetterFilter, cursor string) (list admin.DeadLetters, err error) {
	from, first, err := parseDeadCursor(cursor)
	if err != nil {
		return list, err
	}

	s := b.searchDeadLetters(f)
	s.From = from

	page, next, err := s.page(ctx)
	if err != nil {
		list.Errors = append(list.Errors, err.Error())
	}

	read := func(ctx context.Context, i int) ([]image.DeadLetter, error) { return s.letters(ctx, page.Processes[i]) }
	i := 0

	for letters, err := range bulk.Ahead(ctx, len(page.Processes), sendersAtOnce, read) {
		sender := page.Processes[i]

		switch {
		case err != nil && s.only != "":
			return list, err
		case err != nil && i > 0 && ctx.Err() != nil:
			list.Next = deadCursor(sender, handoff.ClientID{})
		case err != nil:
			list.Errors = append(list.Errors, err.Error())
		default:
			start := slices.IndexFunc(letters, func(d image.DeadLetter) bool { return sender == from && d.ID == first })
			listLetters(sender, letters[max(start, 0):], &list)
		}

		if list.Next != "" {
			break
		}

		i++
	}

	if list.Next == "" && next != "" {
		list.Next = deadCursor(next, handoff.ClientID{})
	}

	list.More = list.Next != ""

	if cursor == "" {
		listWaiting(page.Waiting, &list)
	}

	return list, nil
}

// ResolveDeadLetters implements [httpapi.AdminBackend].
func (b *Backend) ResolveDeadLetters(
	ctx context.Context, action admin.DeadLetterAction, r admin.DeadLetterRequest,
) (admin.DeadLetterResult, error) {
	sender, err := segue.ParseAddress(r.Process)
	if err != nil {
		return admin.DeadLetterResult{}, err
	}

	sender, _ = b.Names.Canonical(sender)
	edit := deadletter.Edit{All: r.All, Discard: action == admin.DiscardDeadLetters}

	for _, text := range r.IDs {
		id, err := hex.DecodeString(text)
		if err != nil || len(id) != len(handoff.ClientID{}) {
			return admin.DeadLetterResult{}, fmt.Errorf("dead letter ID %q: want 32 hexadecimal digits: %w", text, segue.ErrBadRequest)
		}

		edit.IDs = append(edit.IDs, handoff.ClientID(id))
	}

	// Read first, to fail if the process does not exist. The edit is a write, and so would not report that.
	if _, err := b.Outbox.DeadLetters(ctx, sender); err != nil {
		return admin.DeadLetterResult{}, err
	}

	done, err := b.Outbox.EditDeadLetters(ctx, sender, &edit)

	return admin.DeadLetterResult{Count: done.Changed, Left: done.Left}, err
}
