package notes

import (
	"context"
	"fmt"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A slot is the part of a [Key] that does not depend on the type of its value. It has the logic, because importers
// compile the methods of Key and [Note] again for each such type.
type slot struct {
	spec     *Spec
	revision segue.Revision
	name     string
}

// A draft is an encoded value that has no version yet.
type draft struct {
	text   string
	number int // see codec.number
	err    error
}

func (d draft) fits() bool { return d.err == nil && len(d.text) <= ownership.MaxNoteLen }

// String names the note in errors.
func (s slot) String() string {
	if s.revision == ownership.ClusterNotes {
		return "note " + s.name
	}

	return "note " + s.name + " of rollout " + strconv.FormatUint(uint64(s.revision), 10)
}

func (s slot) read(t *ownership.Table) ownership.Note { return t.Note(s.revision, s.name) }

func (s slot) current(log Log) (n ownership.Note) {
	log.Table(func(t *ownership.Table) { n = s.read(t) })

	return n
}

// update implements [Note.Update]. It returns seen if it fails or proposes nothing, and otherwise a higher version.
func (s slot) update(ctx context.Context, log Log, seen ownership.Note, d draft) (ownership.Note, error) {
	next, err := s.successor(seen, d)
	if err != nil || next.Version <= seen.Version {
		return seen, err
	}

	stored, err := propose(ctx, log, next)
	if err != nil {
		return seen, fmt.Errorf("failed to write %v: %w", s, err)
	}

	rule := s.spec.Versioning
	overtaken := (rule == Once || rule == Counter) && stored.Version >= next.Version

	if stored != next && !overtaken {
		return seen, fmt.Errorf("%v changed concurrently: %w", s, segue.ErrRetry)
	}

	return stored, nil
}

func (s slot) commands(seen ownership.Note, d draft) ([]ownership.Command, error) {
	next, err := s.successor(seen, d)
	if err != nil || next.Version <= seen.Version {
		return nil, err
	}

	return []ownership.Command{next.Command()}, nil
}

// successor returns the stored form of a draft. Its version exceeds that of seen only if a write is needed.
func (s slot) successor(seen ownership.Note, d draft) (ownership.Note, error) {
	next := seen

	if d.err != nil {
		return next, fmt.Errorf("failed to encode %v: %w", s, d.err)
	}

	if !d.fits() {
		return next, fmt.Errorf("%v has %d bytes, and the limit is %d: %w", s, len(d.text), ownership.MaxNoteLen, segue.ErrTooLarge)
	}

	switch s.spec.Versioning {
	case EveryWrite:
		next.Version++
	case EveryChange:
		if next.Version == 0 || d.text != next.Value {
			next.Version++
		}
	case Once:
		next.Version = 1
	case Counter:
		next.Version = d.number
	case parity:
		if next.Version%2 != d.number {
			next.Version++
		}
	case Unversioned:
	}

	next.Value = d.text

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
