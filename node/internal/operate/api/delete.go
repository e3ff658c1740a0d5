package api

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// deleteBatch is the number of processes that are deleted at the same time.
const deleteBatch = 64

// DeleteProcesses implements [httpapi.AdminBackend].
func (b *Backend) DeleteProcesses(ctx context.Context, r admin.DeleteRequest) iter.Seq2[string, error] {
	if r.Process != "" {
		return func(yield func(string, error) bool) { yield(b.deleteOne(ctx, r)) }
	}

	return func(yield func(string, error) bool) {
		var batch []segue.Address

		for key, err := range b.Keys(ctx, r.Kind, r.Prefix) {
			if err != nil {
				yield("", err)

				return
			}

			addr, _ := b.Names.Canonical(segue.Address{Kind: r.Kind, Key: key})
			batch = append(batch, addr)
			if len(batch) < deleteBatch {
				continue
			}

			if !b.deleteAll(ctx, batch, r.DryRun, yield) {
				return
			}

			batch = batch[:0]
		}

		b.deleteAll(ctx, batch, r.DryRun, yield)
	}
}

func (b *Backend) deleteOne(ctx context.Context, r admin.DeleteRequest) (string, error) {
	addr, err := segue.ParseAddress(r.Process)
	if err != nil {
		return "", err
	}

	addr, _ = b.Names.Canonical(addr)

	if r.DryRun {
		_, err = b.describe(ctx, addr, &operator.DescribeQuery{})
	} else {
		err = b.repair(ctx, addr, &operator.Repair{Delete: true})
	}

	return addr.String(), err
}

// deleteAll yields the processes that it deleted, then the first failure. It reports whether to go on.
func (b *Backend) deleteAll(ctx context.Context, batch []segue.Address, dryRun bool, yield func(string, error) bool) bool {
	var (
		group  sync.WaitGroup
		failed error
	)

	errs := make([]error, len(batch))

	for i := 0; i < len(batch) && !dryRun; i++ {
		group.Go(func() { errs[i] = b.repair(ctx, batch[i], &operator.Repair{Delete: true}) })
	}

	group.Wait()

	for i, err := range errs {
		switch {
		case errors.Is(err, segue.ErrNotFound): // it has ended since it was listed
		case err != nil:
			failed = cmp.Or(failed, err)
		case !yield(batch[i].String(), nil):
			return false
		}
	}

	if failed != nil {
		yield("", failed)
	}

	return failed == nil
}
