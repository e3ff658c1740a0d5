package leader

import (
	"context"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// To reserve the shards of an unresponsive node for its return, the leader appends two commands: a Drain, which
// marks the node as draining, and then a Fence. If the leader fails in between and the node returns, the mark
// alone would move all shards off a healthy node. The note [notes.Reserving] tells the next leader that the mark
// belongs to an unfinished reservation and is to be removed.

// proposeMark appends a Drain by which the leader sets or clears a node's draining mark. It sets the Reserving
// note before the mark and clears it after the mark, so that the mark never exists without the note.
func (w *work) proposeMark(ctx context.Context, mark ownership.Drain) (ownership.Result, error) {
	note := notes.Reserving.Of(mark.Inc)

	if mark.On {
		if err := note.Set(ctx, w.local, true); err != nil {
			return ownership.Result{}, err
		}
	}

	r, err := w.proposeAsLeader(ctx, mark)
	if err == nil && !mark.On && note.Current(w.local).Value {
		err = note.Set(ctx, w.local, false)
	}

	return r, err
}

// halfReserved reports whether a suspended member was marked as draining in order to reserve its shards, which is
// the step before the fence.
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
