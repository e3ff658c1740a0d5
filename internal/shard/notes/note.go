package notes

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Log is a node's access to the replicated table. *cluster.Cluster implements it.
type Log interface {
	Table(f func(*ownership.Table))
	Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error)
	Until(ctx context.Context, done func(*ownership.Table) bool) error
}

// A Note is the result of reading a key. It remembers the version that it saw, for [Note.Update].
type Note[V any] struct {
	// Value is the zero value unless Found is set.
	Value V
	// Found is false if the note was never written, was evicted, or has a format that this release
	// cannot read. A snapshot that Segue 0.1.0 stored has no notes.
	Found bool

	key    Key[V]
	stored ownership.Note
}

// Read returns the note in a table.
func (k Key[V]) Read(t *ownership.Table) Note[V] { return k.decode(t.Note(k.revision, k.name)) }

// Current returns the note in a node's table, which may lag behind the leader's.
func (k Key[V]) Current(log Log) (n Note[V]) {
	log.Table(func(t *ownership.Table) { n = k.Read(t) })

	return n
}

func (k Key[V]) decode(stored ownership.Note) Note[V] {
	n := Note[V]{key: k, stored: stored}
	if stored.Version == 0 {
		return n
	}

	if value, ok := k.kind.decode(stored.Version, stored.Value); ok {
		n.Value, n.Found = value, true
	}

	return n
}

// Set reads the note from the node's table and replaces it with value. If the value depends on the note or on
// other parts of the table, use [Key.Read] and [Note.Update].
func (k Key[V]) Set(ctx context.Context, log Log, value V) error {
	_, err := k.Current(log).Update(ctx, log, value)

	return err
}

// Newer reports whether n was written after an earlier reading of the same key.
func (n Note[V]) Newer(earlier Note[V]) bool { return n.stored.Version > earlier.stored.Version }

// Update replaces the note by compare-and-swap, waits until the node's table shows the outcome, and
// returns the note on which a further update can be based.
//
// If another write came first, the error matches [segue.ErrRetry]. The exceptions are notes whose first write wins
// ([Once]) or whose highest number wins ([Counter]): Update returns the winning note without an error. Nothing is
// proposed if the note's [Versioning] gives the value no higher version. A value that is too large yields
// [segue.ErrTooLarge]. After any other error, the outcome is unknown. With an error, Update returns n.
func (n Note[V]) Update(ctx context.Context, log Log, value V) (Note[V], error) {
	next, err := n.successor(value)
	if err != nil || next.Version <= n.stored.Version {
		return n, err
	}

	stored, err := propose(ctx, log, next)
	if err != nil {
		return n, fmt.Errorf("failed to write %v: %w", n.key, err)
	}

	rule := n.key.kind.Versioning
	overtaken := (rule == Once || rule == Counter) && stored.Version >= next.Version

	if stored != next && !overtaken {
		return n, fmt.Errorf("%v changed concurrently: %w", n.key, segue.ErrRetry)
	}

	return n.key.decode(stored), nil
}

// Commands returns what [Note.Update] would propose, for a caller that decides on a table without access to the
// log. That caller must read the note again to learn the outcome.
func (n Note[V]) Commands(value V) ([]ownership.Command, error) {
	next, err := n.successor(value)
	if err != nil || next.Version <= n.stored.Version {
		return nil, err
	}

	return []ownership.Command{next.Command()}, nil
}

// Carries reports whether a command writes a note. The result of such a command is always a refusal.
func Carries(cmd ownership.Command) bool {
	advance, ok := cmd.(ownership.RolloutAdvance)

	return ok && advance.Phase == 0
}

// successor returns the stored form of a value. Its version exceeds that of n only if a write is needed.
func (n Note[V]) successor(value V) (ownership.Note, error) {
	k, next := n.key.kind, n.stored

	text, err := k.encode(value)
	if err != nil {
		return next, fmt.Errorf("failed to encode %v: %w", n.key, err)
	}

	if len(text) > ownership.MaxNoteLen {
		return next, fmt.Errorf("%v has %d bytes, and the limit is %d: %w", n.key, len(text), ownership.MaxNoteLen, segue.ErrTooLarge)
	}

	switch k.Versioning {
	case EveryWrite:
		next.Version++
	case EveryChange:
		if next.Version == 0 || text != next.Value {
			next.Version++
		}
	case Once:
		next.Version = 1
	case Counter:
		next.Version = k.number(value)
	case parity:
		if next.Version%2 != k.number(value) {
			next.Version++
		}
	case Unversioned:
	}

	next.Value = text

	return next, nil
}

// propose returns the note that the table has once the proposal is applied. The command's result does not show
// whether the note was stored: a note travels in a deliberately invalid rollout command, which is always refused.
func propose(ctx context.Context, log Log, n ownership.Note) (stored ownership.Note, err error) {
	result, err := log.Propose(ctx, n.Command())
	if err != nil {
		return stored, err
	}

	err = log.Until(ctx, func(t *ownership.Table) bool {
		stored = t.Note(n.Revision, n.Key)

		return t.Index >= result.Index
	})

	return stored, err
}
