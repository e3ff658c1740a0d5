package cluster

import (
	"context"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/notes"
)

// Reserving the shards of a silent node takes two commands: it is marked as draining, and then fenced.
// If the leader fails in between and the node returns, the mark would drain it. A note tells the
// next leader that the mark is its to remove.

// proposeMark appends a leader's own Drain. The note is set for at least as long as the mark.
func (w *work) proposeMark(ctx context.Context, mark ownership.Drain) (ownership.Result, error) {
	note := notes.Reserving.Of(mark.Inc)

	if mark.On {
		if err := note.Set(ctx, w.c, true); err != nil {
			return ownership.Result{}, err
		}
	}

	r, err := w.c.proposeAsLeader(ctx, mark)
	if err == nil && !mark.On && note.Current(w.c).Value {
		err = note.Set(ctx, w.c, false)
	}

	return r, err
}

// halfReserved reports whether a member has been marked, but not fenced.
func halfReserved(t *ownership.Table, m *ownership.Member) bool {
	return m.Suspended && m.Draining && notes.Reserving.Of(m.Inc).Read(t).Value
}

// readmit returns the next command for a suspended member that has been heard again.
func readmit(t *ownership.Table, m *ownership.Member) ownership.Command {
	if halfReserved(t, m) {
		return ownership.Drain{Node: m.Node, Inc: m.Inc}
	}

	return ownership.Resume{Node: m.Node, Inc: m.Inc}
}

// keepMark sets the mark of a leaving node again if [readmit] removes it after the given index.
func keepMark(ctx context.Context, log notes.Log, mark ownership.Drain, index uint64) {
	removed := func(t *ownership.Table) bool {
		return t.Index >= index && t.Serves(mark.Node, mark.Inc) && !t.Members[mark.Node].Draining
	}

	if log.Until(ctx, removed) == nil {
		_, _ = log.Propose(ctx, mark) // it retries until ctx is done, and the drain then reports the failure
	}
}
