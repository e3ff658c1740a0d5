//go:build scenarios

package features_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

// A book lists the writes that a process has run.
type book struct {
	Entries []entry
	At      int64
}

type entry struct {
	Handler string
	Amount  int64 // 1 if the message has none
	Release string
}

func bookOf(state reflect.Value) *book { return state.Field(0).Addr().Interface().(*book) }

// An extract is the reply of the audit's query.
type extract struct {
	Entries []entry
	Turns   int64 // the state's field, if it has one
}

func extractOf(state reflect.Value) extract {
	e := extract{Entries: slices.Clone(bookOf(state).Entries)}
	if turns := fieldOf(state); turns != nil {
		e.Turns = *turns
	}

	return e
}

// A debt is an entry that a process's book must have.
type debt struct {
	target id
	amount int64
	cause  string

	optional  bool // the entry may be missing
	droppable bool // the message may have passed through a release that lacks its field
}

// debtOf returns the effect that a release gives to a call of a handler.
func (p *plan) debtOf(caller *release, w way, target id, amount int64, undone bool) debt {
	h := caller.handler(target)
	d := debt{target: target, amount: 1, cause: fmt.Sprint(w, " of ", caller.version)}

	if h.message.hasField() && w != byTimer {
		d.amount = amount
	}

	switch other := p.other(caller).handler(target); {
	case other == nil || other.message.hasField():
	case caller == p.base:
		// The step drops the field. Order keeps routes from sending it, unless the shards must go first.
		d.droppable = w != byRoute || p.next.exceeds(p.base)
	default:
		// After an undo, no shard can move to the new release. Its routes have lost their clients by then.
		d.droppable = undone && !h.strict && w != byRoute
	}

	return d
}

// audit compares the books of a key with the acknowledged writes, and with the effects of each entry in its own release.
func (s *site) audit(final *release, n *node.Node, key string) error {
	debts := s.ledger.debtsOf(key)
	books := map[string][]entry{}

	for _, k := range final.kinds {
		e, err := node.Ask[extract](s.t.Context(), n, k.name+"/"+key, auditQuery, struct{}{})
		if err != nil && !errors.Is(err, segue.ErrNotFound) {
			return fmt.Errorf("read %s/%s: %w", k.name, key, err)
		}

		if former := s.other(final).kind(k.name); k.field.hasField() && former.field.hasField() && e.Turns != int64(len(e.Entries)) {
			return fmt.Errorf("the field of %s/%s has counted %d of %d turns", k.name, key, e.Turns, len(e.Entries))
		}

		books[k.name] = e.Entries

		for _, e := range e.Entries {
			debts = append(debts, s.effectsOf(id{k.name, e.Handler}, s.release(e.Release), final)...)
		}
	}

	for _, k := range final.kinds {
		own := slices.DeleteFunc(slices.Clone(debts), func(d debt) bool { return d.target.kind != k.name })
		if err := settle(own, books[k.name]); err != nil {
			return fmt.Errorf("%s/%s %w", k.name, key, err)
		}
	}

	return nil
}

// auditRemovedKinds follows the runbook: the processes of a removed kind stay parked until the operator deletes them.
func (s *site) auditRemovedKinds() {
	ctx, operator := s.t.Context(), s.contact().Admin()

	for _, k := range s.other(s.template).kinds {
		for _, key := range s.ledger.keys() {
			if s.template.kind(k.name) == nil {
				operator.ResetProcess(ctx, k.name+"/"+key) // fails if the process does not exist
			}
		}
	}

	s.Eventually(func() error {
		status, err := operator.Status(ctx)
		if err == nil && status.Unread > 0 {
			err = fmt.Errorf("%d processes stay parked: %q", status.Unread, status.Reasons)
		}

		return err
	})
}

func (p *plan) effectsOf(source id, ranBy, final *release) (debts []debt) {
	for _, u := range ranBy.handler(source).effects {
		d := p.debtOf(ranBy, u.way, u.target, nestedAmount, p.undo != keep)

		// Timers and sent messages wait if the release that remains lacks their handler, or a field that it must understand.
		remaining := final.handler(u.target)
		d.optional = u.way != byCall && (remaining == nil || (ranBy.handler(u.target).strict && !remaining.strict))
		debts = append(debts, d)
	}

	return debts
}

// settle requires one entry for each debt, and no other.
func settle(debts []debt, entries []entry) error {
	exact := func(d debt, e entry) bool { return e.Amount == d.amount }
	dropped := func(d debt, e entry) bool { return d.droppable && e.Amount == 1 }

	// The debts that leave no choice go first.
	for _, match := range []func(debt, entry) bool{
		func(d debt, e entry) bool { return !d.optional && !d.droppable && exact(d, e) },
		func(d debt, e entry) bool { return !d.optional && exact(d, e) },
		func(d debt, e entry) bool { return !d.optional && dropped(d, e) },
		exact, dropped,
	} {
		debts = slices.DeleteFunc(debts, func(d debt) bool {
			i := slices.IndexFunc(entries, func(e entry) bool { return e.Handler == d.target.name && match(d, e) })
			if i >= 0 {
				entries = slices.Delete(entries, i, i+1)
			}

			return i >= 0
		})
	}

	debts = slices.DeleteFunc(debts, func(d debt) bool { return d.optional })
	if len(debts)+len(entries) == 0 {
		return nil
	}

	return fmt.Errorf("lacks %d effects %v, and has %d without a cause %v", len(debts), debts[:min(3, len(debts))],
		len(entries), entries[:min(3, len(entries))])
}

func (d debt) String() string { return fmt.Sprintf("%v(%d) by a %s", d.target, d.amount, d.cause) }
