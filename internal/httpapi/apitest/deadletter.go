package apitest

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue/admin"
)

// DeadLetters implements [httpapi.DeadLetterQueue].
func (b *Backend) DeadLetters(_ context.Context, process string) (admin.DeadLetters, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	other := func(sender string) bool { return process != "" && sender != process }

	return admin.DeadLetters{
		Letters: slices.DeleteFunc(slices.Clone(b.c.DeadLetters), func(d admin.DeadLetter) bool { return other(d.Process) }),
		Waiting: slices.DeleteFunc(slices.Clone(b.c.Waiting), func(w admin.WaitingMessages) bool { return other(w.Process) }),
	}, nil
}

// ResolveDeadLetters implements [httpapi.DeadLetterQueue]. Every retry succeeds.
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
