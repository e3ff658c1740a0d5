package notes

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Key addresses one note. All keys derive from the declarations in table.go.
type Key[V any] struct {
	kind     *kind[V]
	revision segue.Revision
	name     string
}

// single returns the key of a declared note that exists once per cluster.
func single[V any](k *kind[V]) Key[V] { return Key[V]{k, ownership.ClusterNotes, k.Key} }

// String names the note in errors.
func (k Key[V]) String() string {
	if k.revision == ownership.ClusterNotes {
		return "note " + k.name
	}

	return "note " + k.name + " of rollout " + strconv.FormatUint(uint64(k.revision), 10)
}

// PerRollout is a kind of note that each rollout can have, including the one that starts next.
type PerRollout[V any] struct{ kind *kind[V] }

// Of returns the key of a rollout's note.
func (p PerRollout[V]) Of(revision segue.Revision) Key[V] {
	return Key[V]{p.kind, revision, p.kind.Key}
}

// Fits reports whether a value is small enough to be stored.
func (p PerRollout[V]) Fits(value V) bool { return p.Of(0).Fits(value) }

// Fits reports whether a value is small enough to be stored.
func (k Key[V]) Fits(value V) bool {
	text, err := k.kind.encode(value)

	return err == nil && len(text) <= ownership.MaxNoteLen
}

// PerStart is a kind of note that a run of a node can have before it has an incarnation.
type PerStart[V any] struct{ kind *kind[V] }

// Of returns the key of the note of the run with a start token.
func (p PerStart[V]) Of(start uint64) Key[V] {
	return Key[V]{p.kind, ownership.ClusterNotes, strings.TrimSuffix(p.kind.Key, "{start}") + strconv.FormatUint(start, 10)}
}

// PerHook is a kind of note that each hook of each rollout can have. A hook is a point in a rollout at which a
// release acts on external systems.
type PerHook[V any] struct{ kind *kind[V] }

// Of returns the key of a hook's note.
func (p PerHook[V]) Of(revision segue.Revision, hook admin.Hook) Key[V] {
	return Key[V]{p.kind, revision, string(hook)}
}

// WrittenBy returns the hook and the key that a command tries to write, or false for any other command.
func (p PerHook[V]) WrittenBy(c ownership.RolloutAdvance) (admin.Hook, Key[V], bool) {
	hook := admin.Hook(c.Request)
	known := hook == admin.BeforeMove || hook == admin.AfterFinalize || hook == admin.AfterRollback

	return hook, p.Of(c.Revision, hook), known && c.Phase == 0 && c.Revision != ownership.ClusterNotes
}

// PerIncarnation is a kind of note that each incarnation can have. It outlasts the incarnation.
type PerIncarnation[V any] struct{ kind *kind[V] }

// WrittenBy returns the incarnation whose note a command tries to write, or false for any other command.
func (p PerIncarnation[V]) WrittenBy(cmd ownership.Command) (segue.Incarnation, bool) {
	c, _ := cmd.(ownership.RolloutAdvance)

	digits, matches := strings.CutPrefix(c.Request, p.prefix())
	if !matches || !Carries(cmd) || c.Revision != ownership.ClusterNotes {
		return 0, false
	}

	inc, err := strconv.ParseUint(digits, 10, 64)

	return segue.Incarnation(inc), err == nil
}

func (p PerIncarnation[V]) prefix() string { return strings.TrimSuffix(p.kind.Key, "{inc}") }

// Of returns the key of an incarnation's note.
func (p PerIncarnation[V]) Of(inc segue.Incarnation) Key[V] {
	return Key[V]{p.kind, ownership.ClusterNotes, p.prefix() + strconv.FormatUint(uint64(inc), 10)}
}

// All yields the readable notes of all incarnations, the most recently written first.
func (p PerIncarnation[V]) All(t *ownership.Table) iter.Seq2[segue.Incarnation, V] {
	return func(yield func(segue.Incarnation, V) bool) {
		for _, stored := range slices.Backward(t.Notes) {
			digits, matches := strings.CutPrefix(stored.Key, p.prefix())
			if !matches || stored.Revision != ownership.ClusterNotes {
				continue
			}

			inc, err := strconv.ParseUint(digits, 10, 64)
			value, ok := p.kind.decode(stored.Version, stored.Value)

			if err == nil && ok && !yield(segue.Incarnation(inc), value) {
				return
			}
		}
	}
}

// An Announcement is a kind of note that is never stored. Its Raft log entry only makes the nodes report a cluster
// event to operators.
type Announcement struct{ spec Spec }

func (a Announcement) prefix() string { return strings.TrimSuffix(a.spec.Key, "{operation}") }

// Announce returns the command that announces an operation.
func (a Announcement) Announce(operation, text string) ownership.Command {
	return ownership.Note{Revision: ownership.ClusterNotes, Key: a.prefix() + operation, Value: text}.Command()
}

// Read returns what a command announces, or false for any other command.
func (a Announcement) Read(c ownership.RolloutAdvance) (operation, text string, ok bool) {
	operation, matches := strings.CutPrefix(c.Request, a.prefix())
	if !matches || c.Revision != ownership.ClusterNotes || c.Stage != 0 {
		return "", "", false
	}

	return operation, c.Message, true
}
