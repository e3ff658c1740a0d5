package notes

import (
	"context"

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
func (k Key[V]) Read(t *ownership.Table) Note[V] { return k.kind.note(k.slot, k.slot.read(t)) }

// Current returns the note in a node's table, which may lag behind the leader's.
func (k Key[V]) Current(log Log) Note[V] { return k.kind.note(k.slot, k.slot.current(log)) }

// Set reads the note from the node's table and replaces it with value. If the value depends on the note or on
// other parts of the table, use [Key.Read] and [Note.Update].
func (k Key[V]) Set(ctx context.Context, log Log, value V) error {
	_, err := k.slot.update(ctx, log, k.slot.current(log), k.kind.draft(value))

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
	stored, err := n.key.slot.update(ctx, log, n.stored, n.key.kind.draft(value))
	if stored.Version == n.stored.Version {
		return n, err
	}

	return n.key.kind.note(n.key.slot, stored), nil
}

// Commands returns what [Note.Update] would propose, for a caller that decides on a table without access to the
// log. That caller must read the note again to learn the outcome.
func (n Note[V]) Commands(value V) ([]ownership.Command, error) {
	return n.key.slot.commands(n.stored, n.key.kind.draft(value))
}

// Carries reports whether a command writes a note. The result of such a command is always a refusal.
func Carries(cmd ownership.Command) bool {
	advance, ok := cmd.(ownership.RolloutAdvance)

	return ok && advance.Phase == 0
}
