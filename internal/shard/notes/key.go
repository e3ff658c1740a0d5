package notes

import (
	"iter"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Key addresses one note. All keys derive from the declarations in table.go.
type Key[V any] struct {
	kind *kind[V]
	slot slot
}

// single returns the key of a declared note that exists once per cluster.
func single[V any](k *kind[V]) Key[V] {
	return Key[V]{k, slot{&k.spec, ownership.ClusterNotes, k.spec.Key}}
}

// PerRollout is a kind of note that each rollout can have, including the one that starts next.
type PerRollout[V any] struct{ kind *kind[V] }

// Of returns the key of a rollout's note.
func (p PerRollout[V]) Of(revision segue.Revision) Key[V] {
	return Key[V]{p.kind, slot{&p.kind.spec, revision, p.kind.spec.Key}}
}

// Fits reports whether a value is small enough to be stored.
func (p PerRollout[V]) Fits(value V) bool { return p.kind.draft(value).fits() }

// Fits reports whether a value is small enough to be stored.
func (k Key[V]) Fits(value V) bool { return k.kind.draft(value).fits() }

// PerStart is a kind of note that a run of a node can have before it has an incarnation.
type PerStart[V any] struct{ kind *kind[V] }

// Of returns the key of the note of the run with a start token.
func (p PerStart[V]) Of(start uint64) Key[V] {
	return Key[V]{p.kind, p.kind.spec.numbered(start)}
}

// PerHook is a kind of note that each hook of each rollout can have. A hook is a point in a rollout at which a
// release acts on external systems.
type PerHook[V any] struct{ kind *kind[V] }

// Of returns the key of a hook's note.
func (p PerHook[V]) Of(revision segue.Revision, hook admin.Hook) Key[V] {
	return Key[V]{p.kind, slot{&p.kind.spec, revision, string(hook)}}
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
	return p.kind.spec.writtenBy(cmd)
}

// Of returns the key of an incarnation's note.
func (p PerIncarnation[V]) Of(inc segue.Incarnation) Key[V] {
	return Key[V]{p.kind, p.kind.spec.numbered(uint64(inc))}
}

// All yields the readable notes of all incarnations, the most recently written first.
func (p PerIncarnation[V]) All(t *ownership.Table) iter.Seq2[segue.Incarnation, V] {
	return func(yield func(segue.Incarnation, V) bool) {
		for i := len(t.Notes) - 1; i >= 0; i-- { //nolint:modernize // each importer would compile slices.Backward again
			inc, ok := p.kind.spec.incarnation(t.Notes[i].Revision, t.Notes[i].Key)
			if !ok {
				continue
			}

			if n := p.kind.note(slot{}, t.Notes[i]); n.Found && !yield(inc, n.Value) {
				return
			}
		}
	}
}

// prefix returns the key up to its parameter.
func (s *Spec) prefix() string {
	prefix, _, _ := strings.Cut(s.Key, "{")

	return prefix
}

// numbered returns the slot whose key has a number as its parameter.
func (s *Spec) numbered(n uint64) slot {
	return slot{s, ownership.ClusterNotes, s.prefix() + strconv.FormatUint(n, 10)}
}

// incarnation returns the parameter of a key, or false if the key belongs to another kind of note.
func (s *Spec) incarnation(revision segue.Revision, key string) (segue.Incarnation, bool) {
	digits, matches := strings.CutPrefix(key, s.prefix())
	if !matches || revision != ownership.ClusterNotes {
		return 0, false
	}

	inc, err := strconv.ParseUint(digits, 10, 64)

	return segue.Incarnation(inc), err == nil
}

func (s *Spec) writtenBy(cmd ownership.Command) (segue.Incarnation, bool) {
	c, _ := cmd.(ownership.RolloutAdvance)
	if !Carries(cmd) {
		return 0, false
	}

	return s.incarnation(c.Revision, c.Request)
}

// An Announcement is a kind of note that is never stored. Its Raft log entry only makes the nodes report a cluster
// event to operators.
type Announcement struct{ spec Spec }

// Announce returns the command that announces an operation.
func (a Announcement) Announce(operation, text string) ownership.Command {
	return ownership.Note{Revision: ownership.ClusterNotes, Key: a.spec.prefix() + operation, Value: text}.Command()
}

// Read returns what a command announces, or false for any other command.
func (a Announcement) Read(c ownership.RolloutAdvance) (operation, text string, ok bool) {
	operation, matches := strings.CutPrefix(c.Request, a.spec.prefix())
	if !matches || c.Revision != ownership.ClusterNotes || c.Stage != 0 {
		return "", "", false
	}

	return operation, c.Message, true
}
