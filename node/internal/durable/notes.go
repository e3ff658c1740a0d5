package durable

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/control"
)

// The keys of the notes in which the cluster records what it knows about its store.
const (
	noteIdentity = "store"           // the incarnation that adopted the shared store
	noteOrigin   = "store-origin"    // see [Origin]
	notePosition = "store/position/" // by incarnation: its version is the number of the last commit
	noteRewind   = "store/rewind/"   // by incarnation: the shards of which it found writes missing
)

func noteKey(prefix string, inc segue.Incarnation) string {
	return prefix + strconv.FormatUint(uint64(inc), 10)
}

// noteAuthor returns the incarnation in the key of a note with a prefix, or 0.
func noteAuthor(n *ownership.Note, prefix string) segue.Incarnation {
	digits, found := strings.CutPrefix(n.Key, prefix)
	if !found || n.Revision != ownership.ClusterNotes {
		return 0
	}

	inc, _ := strconv.ParseUint(digits, 10, 64)

	return segue.Incarnation(inc)
}

// recordedPosition returns how far an incarnation is known to have written, or 0.
func recordedPosition(t *ownership.Table, inc segue.Incarnation) position {
	return position(t.Note(ownership.ClusterNotes, noteKey(notePosition, inc)).Version)
}

func (w *Writer) note(key string) (n ownership.Note) {
	w.Cluster.Table(func(t *ownership.Table) { n = t.Note(ownership.ClusterNotes, key) })

	return n
}

// raiseNote writes a note unless the table has that version or a later one.
func (w *Writer) raiseNote(ctx context.Context, key string, version int, value string) error {
	if w.note(key).Version >= version {
		return nil
	}

	err := control.WriteNote(ctx, w.Cluster, ownership.Note{Revision: ownership.ClusterNotes, Key: key, Version: version, Value: value})
	if errors.Is(err, segue.ErrRetry) && w.note(key).Version >= version {
		return nil
	}

	return err
}

func (w *Writer) table() (t *ownership.Table) {
	w.Cluster.Table(func(current *ownership.Table) { t = current.Clone() })

	return t
}
