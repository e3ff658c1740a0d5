package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue"
)

const (
	defaultPageKeys = 100
	maxPageKeys     = 10_000
	pageQueries     = 16 // concurrent queries for one page
)

// A KeyRange selects one page of a kind's processes.
type KeyRange struct {
	Prefix string // selects the keys that start with it; empty for all
	After  string // the Next of the previous page; empty for the first
	Limit  int    // default 100, at most 10,000
}

// A Page holds the results of one query for consecutive keys.
type Page[R any] struct {
	Results []KeyResult[R] // in ascending order of keys
	Next    string         // empty on the last page
}

// A KeyResult is the outcome of a query for one process.
type KeyResult[R any] struct {
	Key   string
	Reply R
	Err   error
}

// Page runs the query on a range of the kind's processes. It fails if their keys cannot be listed;
// the error of one process is part of its result. A process that has just ended is left out, so a
// page may be short without being the last.
//
// A page is not a consistent snapshot, because its queries run at different times. Each page scans all remaining
// keys with the prefix, so prefer [Node.Keys] for a single pass over many processes.
func (q QueryHandle[S, M, R]) Page(ctx context.Context, n *Node, keys KeyRange, message M) (Page[R], error) {
	if keys.Limit < 0 || keys.Limit > maxPageKeys {
		return Page[R]{}, fmt.Errorf("KeyRange.Limit is %d, want 0 to %d: %w", keys.Limit, maxPageKeys, segue.ErrBadRequest)
	}

	_, _, err := q.resolve(n, "any")

	err = errors.Join(err, n.process.Host.RefuseReplay(ctx))
	if err != nil {
		return Page[R]{}, err
	}

	found, more, err := n.calls.Scanner.Page(ctx, q.kind, keys.Prefix, keys.After, cmp.Or(keys.Limit, defaultPageKeys))
	if err != nil {
		return Page[R]{}, err
	}

	page := Page[R]{Results: make([]KeyResult[R], len(found))}
	if more {
		page.Next = found[len(found)-1]
	}

	var queries errgroup.Group

	queries.SetLimit(pageQueries)

	for i, key := range found {
		queries.Go(func() error {
			reply, err := q.Call(ctx, n, key, message)
			page.Results[i] = KeyResult[R]{Key: key, Reply: reply, Err: err}

			return context.Cause(ctx)
		})
	}

	err = queries.Wait()
	if err != nil {
		return Page[R]{}, fmt.Errorf("query %q of kind %s: %w", q.name, q.kind, err)
	}

	page.Results = slices.DeleteFunc(page.Results, func(r KeyResult[R]) bool {
		return errors.Is(r.Err, segue.ErrNotFound) && !errors.Is(r.Err, segue.ErrHandler)
	})

	return page, nil
}
