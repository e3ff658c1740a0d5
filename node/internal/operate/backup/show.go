package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

// timersShown limits the timers of a saved process.
const timersShown = 100

// Show finds a process in a backup, and converts it to this node's release.
func (s *Service) Show(ctx context.Context, in *backupfile.Reader, process string) (admin.SavedProcess, error) {
	addr, err := segue.ParseAddress(process)
	if err != nil {
		return admin.SavedProcess{}, fmt.Errorf("%w: %w", err, segue.ErrBadRequest)
	}

	addr, _ = s.Names.Canonical(addr)

	for p, err := range in.All() {
		if err != nil {
			return admin.SavedProcess{}, err
		}

		if p.Address == addr && p.Condition != backupfile.Ended {
			return s.show(ctx, p)
		}
	}

	return admin.SavedProcess{}, fmt.Errorf("backup %s has no process %s: %w", in.Header.ID, addr, segue.ErrNotFound)
}

func (s *Service) show(ctx context.Context, p backupfile.Process) (admin.SavedProcess, error) {
	saved := admin.SavedProcess{Process: p.Address.String(), Condition: admin.ConditionLive, Timers: []admin.Timer{}}

	r, err := handoff.Sealed{Bytes: p.Record}.Record(s.Lifecycle.Clock())
	if err != nil {
		return saved, fmt.Errorf("%s: %w: %w", p.Address, err, segue.ErrBadRequest)
	}

	saved.SchemaVersion = r.Schema

	for _, t := range r.Timers {
		saved.Timers = append(saved.Timers, admin.Timer{ID: t.ID, Message: t.Body.Name, DueMS: time.Duration(t.Remaining).Milliseconds()})
	}

	slices.SortFunc(saved.Timers, func(a, b admin.Timer) int { return cmp.Or(cmp.Compare(a.DueMS, b.DueMS), cmp.Compare(a.ID, b.ID)) })
	saved.Timers = saved.Timers[:min(len(saved.Timers), timersShown)]

	if p.Condition == backupfile.Poisoned {
		saved.Condition, saved.Reason = admin.ConditionPoisoned, "a handler had panicked"
		if string(r.Ext[handoff.ExtPoisoned]) == unreadReason {
			saved.Reason = unreadReason
		}
	} else if view, err := s.Operator.ShowSaved(p.Address, &r, membudget.Of(ctx)); err != nil {
		saved.Condition, saved.Reason = admin.ConditionParked, err.Error()
	} else {
		saved.State = view.JSON
	}

	return saved, nil
}
