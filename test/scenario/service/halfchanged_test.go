//go:build scenarios

package service_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	ledger struct {
		Total   int64
		Entries section.Map[int, string]
	}
	labeledLedger struct {
		Total   int64
		Entries section.Map[int, string]
		Label   string
	}
)

// book adds entries, and does not count those of a turn that 0.7.0 would have ended with a panic.
func book(total *int64, entries *section.Map[int, string], m journalEntry) counter {
	for range m.Pages {
		entries.Set(entries.Len(), strings.Repeat("x", 1000))
	}

	if !m.Panics {
		*total += int64(m.Pages)
	}

	return counter{*total}
}

// ledgerReleases returns two releases whose invariant holds unless it is waived.
func ledgerReleases(waived *atomic.Bool) (former, next node.Config) {
	balanced := func(total int64, entries int) error {
		if total != int64(entries) && !waived.Load() {
			return errors.New("the total differs from the entries")
		}

		return nil
	}
	v1 := schema.MustDefine[ledger]("c", 1, schema.Validate(func(l ledger) error { return balanced(l.Total, l.Entries.Len()) }))
	v2 := schema.MustDefine[labeledLedger]("c", 2, schema.Lens(1, "Ledgers have a label.", schema.Add("Label", "")),
		schema.Validate(func(l labeledLedger) error { return balanced(l.Total, l.Entries.Len()) }))

	former = node.Config{Release: "1.0.0", Checkpoint: true, Kinds: []node.Kind{node.NewKind(v1,
		node.On("book", func(_ *node.Turn, l *ledger, m journalEntry) (counter, error) {
			return book(&l.Total, &l.Entries, m), nil
		}))}}
	next = node.Config{Release: "2.0.0", Kinds: []node.Kind{node.NewKind(v2,
		node.On("book", func(_ *node.Turn, l *labeledLedger, m journalEntry) (counter, error) {
			l.Label = "new"

			return book(&l.Total, &l.Entries, m), nil
		}))}}

	return former, next
}

var ledgerAddress = segue.Address{Kind: "c", Key: "ledger"}

func bookAt(t *testing.T, n *seguetest.Node, m journalEntry) (int64, error) {
	t.Helper()

	got, err := node.Call[counter](t.Context(), n.Node, ledgerAddress.String(), m)

	return got.N, err
}

// wantHalfChanged requires a poisoned ledger whose last entry was not counted, and a degraded status.
func wantHalfChanged(s *site, version uint32, entries int) admin.ProcessDetail {
	s.t.Helper()

	d, err := s.Admin().GetProcess(s.t.Context(), ledgerAddress)
	must(s.t, err)

	got := bytes.Count(d.State, []byte(strings.Repeat("x", 1000)))
	if d.Condition != admin.ConditionPoisoned || !strings.Contains(d.Reason, "half changed") || d.SchemaVersion != version || got != entries {
		s.t.Fatalf("the ledger is %s (%s) in version %d with %d entries; want it half changed in version %d with %d",
			d.Condition, d.Reason, d.SchemaVersion, got, version, entries)
	}

	s.awaitStatus(func(st *admin.Status) bool {
		return st.Health == admin.Degraded && strings.Contains(strings.Join(st.Reasons, "\n"), "1 process is poisoned")
	})

	return d
}

// The state that 0.7.0 kept at a panic survives a rollback and a restart, until an operator corrects it.
func TestHalfChangedStateIsKept(t *testing.T) {
	for name, entries := range map[string]int{"small": 3, "in chunks": 400} {
		t.Run(name, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				s.volatile = true
				waived := new(atomic.Bool)
				former, next := ledgerReleases(waived)
				old, bad := s.start(former), s.start(next)

				ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{100}})
				must(t, err)
				s.WaitRollout(ro.Revision)

				_, err = bookAt(t, old, journalEntry{Pages: entries - 1})
				must(t, err)

				waived.Store(true)

				_, err = bookAt(t, old, journalEntry{Pages: 1, Panics: true})
				must(t, err)
				must(t, testcluster.Poison(t.Context(), s.Admin(), ledgerAddress.String(), "a bug"))
				waived.Store(false)

				if _, err := bookAt(t, old, journalEntry{Pages: 1}); !errors.Is(err, segue.ErrPoisoned) {
					t.Fatalf("a call to the poisoned ledger returned %v", err)
				}

				wantHalfChanged(s, 2, entries)
				s.Undo()
				must(t, s.Stop(bad))
				must(t, s.Stop(old))

				old = s.boot(s.configs[old])
				resumeLedger(s, wantHalfChanged(s, 1, entries), entries)

				if total, err := bookAt(t, old, journalEntry{Pages: 1}); err != nil || total != int64(entries+1) {
					t.Fatalf("the resumed ledger has %d entries, %v; want %d", total, err, entries+1)
				}

				s.Advance(20 * time.Second)
				s.awaitStatus(func(st *admin.Status) bool { return st.Health == admin.Healthy })
				s.wantNoLosses()

				s.start(next)
				s.Rollout("2.0.0")

				if d, err := s.Admin().GetProcess(t.Context(), ledgerAddress); err != nil || !bytes.Contains(d.State, []byte(`"new"`)) {
					t.Errorf("the field that the former release lacks was lost: %v", err)
				}
			})
		})
	}
}

func resumeLedger(s *site, d admin.ProcessDetail, entries int) {
	s.t.Helper()

	put := admin.PutRequest{Process: d.Process, State: d.State, ETag: d.ETag}
	if _, err := s.Admin().PutProcess(s.t.Context(), put); !errors.Is(err, segue.ErrBadRequest) {
		s.t.Fatalf("a state that breaks the invariant was resumed: %v", err)
	}

	total := func(n int) []byte { return fmt.Appendf(nil, `"Total":%d`, n) }
	put.State = bytes.Replace(d.State, total(entries-1), total(entries), 1)

	res, err := s.Admin().PutProcess(s.t.Context(), put)
	if err != nil || res.ChangeCount != 1 {
		s.t.Fatalf("the correction made %d changes, %v; want 1", res.ChangeCount, err)
	}
}
