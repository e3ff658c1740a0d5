package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	sendersAtOnce  = 8 // limits memory: each sender may have 4 MiB of dead letters
	lettersAtOnce  = 256
	editsPerSecond = 10 // each second's letters are split into this many batches, to avoid bursts
	outboxPoll     = 100 * time.Millisecond
)

// A bulkRun retries or discards all dead letters that match a filter. It visits each sender once, so it ends even
// if retried letters fail again.
type bulkRun struct {
	*deadSearch

	discard, dryRun bool
	rate            int

	mu     sync.Mutex // guards the fields below
	due    time.Time  // earliest time of the next edit
	result admin.BulkDeadLetterResult
	err    error // the first error
}

// ResolveDeadLettersInBulk implements [httpapi.AdminBackend].
func (b *Backend) ResolveDeadLettersInBulk(
	ctx context.Context, action admin.DeadLetterAction, r admin.BulkDeadLetterRequest, progress func(admin.BulkDeadLetterResult),
) (admin.BulkDeadLetterResult, error) {
	run := &bulkRun{
		deadSearch: b.searchDeadLetters(r.DeadLetterFilter),
		discard:    action == admin.DiscardDeadLetters, dryRun: r.DryRun, rate: cmp.Or(r.Rate, admin.DefaultDeadLetterRate),
	}

	for {
		page, next, err := run.page(ctx)
		run.err = cmp.Or(run.err, err)

		for senders := range slices.Chunk(page.Processes, sendersAtOnce) {
			var group sync.WaitGroup
			for _, sender := range senders {
				group.Go(func() { run.count(run.resolve(ctx, sender)) })
			}

			group.Wait()

			if err := ctx.Err(); err != nil {
				return run.result, err
			}

			progress(run.result)
		}

		if next == "" {
			return run.result, run.err
		}

		run.From = next
	}
}

func (r *bulkRun) count(letters int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.result.Count += letters
	r.result.Senders += min(letters, 1)

	if err != nil {
		r.result.Failed++
		r.err = cmp.Or(r.err, err)
	}
}

// resolve retries or discards the selected letters of one sender, in order.
func (r *bulkRun) resolve(ctx context.Context, process string) (done int, err error) {
	letters, err := r.letters(ctx, process)
	if err != nil || r.dryRun {
		return len(letters), err
	}

	sender, _ := segue.ParseAddress(process) // r.letters has already parsed this address

	ids := make([]handoff.ClientID, len(letters))
	for i := range letters {
		ids[i] = letters[i].ID
	}

	for done < len(ids) {
		size := min(len(ids)-done, max(r.rate/editsPerSecond, 1), lettersAtOnce)
		if !clock.Pause(ctx, r.reserve(size)) {
			return done, ctx.Err()
		}

		changed, err := r.edit(ctx, sender, ids[done:done+size])
		if err != nil {
			return done, fmt.Errorf("dead letters of %s: %w", sender, err)
		}

		done += changed
	}

	return done, nil
}

// reserve charges a number of letters to the rate limit, and returns how long their edit must wait.
func (r *bulkRun) reserve(letters int) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	wait := max(time.Until(r.due), 0)
	r.due = time.Now().Add(wait + time.Duration(letters)*time.Second/time.Duration(r.rate))

	return wait
}

// edit retries or discards the letters in order, and returns how many it handled. If the sender's outbox has no
// room even for the first, edit waits for up to [peer.Timeout].
func (r *bulkRun) edit(ctx context.Context, sender segue.Address, ids []handoff.ClientID) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	for {
		done, err := r.b.Outbox.EditDeadLetters(ctx, sender, &deadletter.Edit{IDs: ids, Discard: r.discard})
		if !errors.Is(err, segue.ErrMailboxFull) || !clock.Pause(ctx, outboxPoll) {
			return int(done.Changed), err
		}
	}
}
