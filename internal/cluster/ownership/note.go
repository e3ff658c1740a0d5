package ownership

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
)

// Limits of notes.
const (
	MaxNoteLen = 4096            // maximum length of a value, in bytes
	MaxNotes   = 8 * MaxRollouts // maximum number of notes attached to rollouts

	maxClusterNotes = 2 * MaxMembers
)

// ClusterNotes is the revision of the notes that belong to no rollout.
const ClusterNotes segue.Revision = 0

// A Note is a versioned value attached to an existing rollout, to the next rollout before it starts, or to the
// cluster.
//
// Notes are replicated without a command of their own: [Note.Command] is a RolloutAdvance to the invalid phase 0.
// The table refuses that advance, and stores the note regardless. No command's outcome depends on a note. A snapshot
// that Segue 0.1.0 stored has no notes, so readers must tolerate missing ones.
//
// Segue reads and writes its notes only through the typed table in package internal/shard/notes.
type Note struct {
	Revision segue.Revision `msgpack:"r"`
	Key      string         `msgpack:"k"`
	// Version must exceed that of the stored note, which makes a write a compare-and-swap.
	Version int    `msgpack:"n"`
	Value   string `msgpack:"v"`
}

// Command returns the command that stores n. Its result is always a refusal; read the note
// back to learn whether it was stored.
func (n Note) Command() RolloutAdvance {
	return RolloutAdvance{Revision: n.Revision, Request: n.Key, Stage: n.Version, Message: n.Value}
}

// Note returns the stored note, or one with version 0 and no value.
func (t *Table) Note(revision segue.Revision, key string) Note {
	if i := t.noteIndex(revision, key); i >= 0 {
		return t.Notes[i]
	}

	return Note{Revision: revision, Key: key}
}

// NextRevision returns the revision of the rollout that starts next.
func (t *Table) NextRevision() segue.Revision {
	if n := len(t.Rollouts); n > 0 {
		return t.Rollouts[n-1].Revision + 1
	}

	return 1
}

func (t *Table) noteIndex(revision segue.Revision, key string) int {
	return slices.IndexFunc(t.Notes, func(n Note) bool { return n.Revision == revision && n.Key == key })
}

// annotate stores the note that c carries, if any, and drops the oldest beyond the limit.
func (t *Table) annotate(c RolloutAdvance) {
	n := Note{Revision: c.Revision, Key: c.Request, Version: c.Stage, Value: c.Message}
	valid := c.Phase == 0 && n.Key != "" && short(n.Key) && len(n.Value) <= MaxNoteLen && n.Revision <= t.NextRevision()

	if !valid || n.Version <= t.Note(n.Revision, n.Key).Version {
		return
	}

	if i := t.noteIndex(n.Revision, n.Key); i >= 0 {
		t.Notes = slices.Delete(t.Notes, i, i+1)
	}

	t.Notes = append(t.Notes, n)
	t.trimNotes(n.Revision == ClusterNotes)
}

// trimNotes drops the oldest cluster note, or the oldest rollout note, if there are too many. Cluster notes
// without a slash in their key form a small fixed set, and are never dropped.
func (t *Table) trimNotes(ofCluster bool) {
	limit, oldest := MaxNotes, -1
	if ofCluster {
		limit = maxClusterNotes
	}

	for i := len(t.Notes) - 1; i >= 0; i-- {
		if n := &t.Notes[i]; (n.Revision == ClusterNotes) == ofCluster && (!ofCluster || strings.Contains(n.Key, "/")) {
			limit, oldest = limit-1, i
		}
	}

	if limit < 0 {
		t.Notes = slices.Delete(t.Notes, oldest, oldest+1)
	}
}
