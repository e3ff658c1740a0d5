package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// compareWidth is the number of processes that are compared at a time between neighbors.
const compareWidth = 8

// A Difference says how a running process differs from a backup.
type Difference struct {
	statejson.Comparison

	Process segue.Address
	Change  admin.Change // empty if it does not differ
	Reason  string       // for [admin.ChangeUnknown]
	Staged  bool         // an interrupted restore of this backup holds it; set only if the request names changed fields
}

// Diff compares the selected processes with a backup. It calls each for every process that exists on either side; calls do not overlap.
func (s *Service) Diff(ctx context.Context, in *backupfile.Reader, q *admin.DiffRequest, each func(*Difference)) error {
	selected, err := newSelection(&backupfile.Scope{Keys: q.Keys, Prefixes: q.Prefixes, Kinds: q.Kinds}, s.Names)
	if err != nil {
		return err
	}

	lost, err := s.losses(ctx)
	if err != nil {
		return err
	}

	var (
		mu    sync.Mutex // serializes the calls of each
		saved census
	)

	compare := func(ctx context.Context, p backupfile.Process) error {
		d, err := s.compare(ctx, p)
		if err != nil {
			return err
		}

		if len(q.Changed) > 0 && d.Change == admin.ChangeUnknown {
			a, err := s.queryWithin(ctx, briefPatience, p.Address, &operator.BackupQuery{Staging: true})
			d.Staged = err == nil && a.Staging.Backup == in.Header.ID+partialMark
		}

		if len(q.Changed) > 0 && d.Change != admin.ChangeUnknown && !d.differsIn(q.Changed) {
			d = &Difference{Process: p.Address}
		}

		mu.Lock()
		defer mu.Unlock()

		each(d)

		return nil
	}

	w := s.Peers.Window(ctx, compareWidth, s.Peers.Hosts()...)
	defer w.Stop()

	for p, err := range in.All() {
		if err == nil && p.Condition != backupfile.Ended && selected.match(p.Address) && mayHave(p.Address.Kind, q.Changed) {
			saved.add(p.Address)
			err = startRecord(w, p, compare)
		}

		if err != nil {
			return err
		}
	}

	if err := w.Wait(); err != nil || len(q.Changed) > 0 {
		return firstError(err, selected.unmatched())
	}

	created, err := s.createdSince(ctx, &in.Header, &saved, selected, &lost)
	for _, addr := range created {
		each(&Difference{Process: addr, Change: admin.ChangeCreated})
	}

	return firstError(err, selected.unmatched())
}

// fieldName returns the name by which operators select a field that differs.
func fieldName(kind string, field *statejson.Change) string {
	return strings.TrimSuffix(kind+field.Path, ".")
}

// within reports whether a field is another one, or a part of it.
func within(field, other string) bool { return field == other || strings.HasPrefix(field, other+".") }

// mayHave reports whether a kind may have one of the fields, if there are any.
func mayHave(kind string, fields []string) bool {
	return len(fields) == 0 || slices.ContainsFunc(fields, func(field string) bool { return within(field, kind) })
}

func (d *Difference) differsIn(fields []string) bool {
	return slices.ContainsFunc(d.Fields, func(c statejson.Change) bool {
		return slices.ContainsFunc(fields, func(field string) bool {
			changed := fieldName(d.Process.Kind, &c)

			return within(changed, field) || (within(field, changed) && (c.Before == "null" || c.After == "null")) // as for a nil pointer
		})
	})
}

// compare compares a process that a backup has with the running one. It fails only if ctx ends or the record is invalid.
func (s *Service) compare(ctx context.Context, saved backupfile.Process) (*Difference, error) {
	before, err := handoff.Sealed{Bytes: saved.Record}.Record(s.Lifecycle.Clock())
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", saved.Address, err, segue.ErrBadRequest)
	}

	d := &Difference{Process: saved.Address}

	switch after, err := s.copyNow(ctx, saved.Address); {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, segue.ErrProcessLost):
		d.Reason = "it was lost"
	case err != nil:
		d.Reason = "it does not answer, or cannot be encoded"
	case after.Poisoned():
		d.Reason = "it is poisoned"
	case after.Codec != handoff.CodecMsgpack:
		d.Change = admin.ChangeEnded
	case before.Codec != handoff.CodecMsgpack:
		d.Reason = "the backup has no state for it"
	default:
		d.Comparison, err = s.Operator.CompareSaved(saved.Address, &before, &after)
		if err != nil {
			d.Reason = err.Error()
		} else if d.Total > 0 {
			d.Change = admin.ChangeState
		}
	}

	if d.Reason != "" {
		d.Change = admin.ChangeUnknown
	}

	return d, nil
}

// differs reports whether a running process may differ from its state in a backup.
func (s *Service) differs(ctx context.Context, saved backupfile.Process) (bool, error) {
	d, err := s.compare(ctx, saved)

	return err == nil && d.Change != "", err
}

// copyNow returns the record of a running process, which is zero if there is none.
func (s *Service) copyNow(ctx context.Context, addr segue.Address) (r handoff.Record, _ error) {
	var record []byte

	err := retryFor(ctx, briefPatience, func(ctx context.Context) error {
		a, err := s.queryWithin(ctx, briefPatience, addr, &operator.BackupQuery{})
		if err == nil {
			record, err = s.fetch(ctx, a.Saved)
		}

		return err
	})
	if err != nil || len(record) == 0 {
		return r, err
	}

	return handoff.Sealed{Bytes: record}.Record(s.Lifecycle.Clock())
}
