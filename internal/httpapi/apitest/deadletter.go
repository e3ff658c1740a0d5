package apitest

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue/admin"
)

// DeadLetters implements [httpapi.AdminBackend].
func (b *Backend) DeadLetters(_ context.Context, f admin.DeadLetterFilter, _ string) (admin.DeadLetters, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	other := func(sender string) bool { return f.Process != "" && sender != f.Process }

	return admin.DeadLetters{
		Letters: slices.DeleteFunc(slices.Clone(b.c.DeadLetters), func(d admin.DeadLetter) bool { return other(d.Process) }),
		Waiting: slices.DeleteFunc(slices.Clone(b.c.Waiting), func(w admin.WaitingMessages) bool { return other(w.Process) }),
	}, nil
}

// ResolveDeadLetters implements [httpapi.AdminBackend]. Every retry succeeds.
func (b *Backend) ResolveDeadLetters(
	_ context.Context, _ admin.DeadLetterAction, r admin.DeadLetterRequest,
) (done admin.DeadLetterResult, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.c.DeadLetters = slices.DeleteFunc(b.c.DeadLetters, func(d admin.DeadLetter) bool {
		selected := d.Process == r.Process && (r.All || slices.Contains(r.IDs, d.ID))
		if selected {
			done.Count++
		} else if d.Process == r.Process {
			done.Left++
		}

		return selected
	})

	return done, nil
}

// ResolveDeadLettersInBulk implements [httpapi.AdminBackend]. It only records the request.
func (b *Backend) ResolveDeadLettersInBulk(
	_ context.Context, action admin.DeadLetterAction, r admin.BulkDeadLetterRequest, _ func(admin.BulkDeadLetterResult),
) (admin.BulkDeadLetterResult, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return admin.BulkDeadLetterResult{Count: len(b.c.DeadLetters), Senders: 1},
		b.record("%s %+v rate=%d dry=%t", action, r.DeadLetterFilter, r.Rate, r.DryRun)
}
