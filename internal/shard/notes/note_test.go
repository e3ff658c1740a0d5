package notes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
)

func set[V any](t *testing.T, log notes.Log, key notes.Key[V], values ...V) {
	t.Helper()

	for _, value := range values {
		if err := key.Set(t.Context(), log, value); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUpdateIsACompareAndSwap(t *testing.T) {
	t.Parallel()

	log := notestest.NewLog(notestest.NewTable())
	stale := notes.Webhook.Current(log)

	first, err := stale.Update(t.Context(), log, notes.WebhookCursor{Done: 1})
	if err != nil || first != notes.Webhook.Current(log) || !first.Newer(stale) {
		t.Fatalf("Update() = %+v, %v", first, err)
	}

	got, err := stale.Update(t.Context(), log, notes.WebhookCursor{Done: 2})
	if !errors.Is(err, segue.ErrRetry) || got != stale || notes.Webhook.Current(log) != first {
		t.Errorf("Update() of a stale note = %+v, %v; want it unchanged, and %v", got, err, segue.ErrRetry)
	}

	second, err := first.Update(t.Context(), log, notes.WebhookCursor{Done: 3})
	if err != nil || second.Value.Done != 3 {
		t.Errorf("Update() of the returned note = %+v, %v", second, err)
	}
}

func TestFirstOrHighestWriteWins(t *testing.T) {
	t.Parallel()

	log := notestest.NewLog(notestest.NewTable())
	origin, position := notes.StoreOrigin.Current(log), notes.StorePosition.Of(1).Current(log)

	set(t, log, notes.StoreOrigin, admin.StoreOrigin{Empty: true, Formed: time.Unix(1, 0)})
	set(t, log, notes.StorePosition.Of(1), notes.Position{Commit: 9})

	origin, err := origin.Update(t.Context(), log, admin.StoreOrigin{Formed: time.Unix(2, 0)})
	if err != nil || !origin.Value.Empty {
		t.Errorf("origin = %+v, %v; want the first", origin.Value, err)
	}

	position, err = position.Update(t.Context(), log, notes.Position{Commit: 5})
	if err != nil || position.Value.Commit != 9 {
		t.Errorf("position = %+v, %v; want the highest", position.Value, err)
	}
}

func TestOnlyNewValuesAreProposed(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		write func(notes.Log)
		want  int
	}{
		"each write":  {func(l notes.Log) { set(t, l, notes.StoreAdopter, 1, 1, 2) }, 3},
		"each change": {func(l notes.Log) { set(t, l, notes.Build, "a", "a", "b") }, 2},
		"once":        {func(l notes.Log) { set(t, l, notes.Retry.Of(1), notes.Marker{}, notes.Marker{}) }, 1},
		"counter": {func(l notes.Log) {
			set(t, l, notes.StorePosition.Of(1), []notes.Position{{}, {Commit: 4}, {Commit: 4}, {Commit: 3}}...)
		}, 1},
		"parity": {func(l notes.Log) { set(t, l, notes.Replaceable.Of(1), false, true, true, false, false) }, 2},
	} {
		log := notestest.NewLog(notestest.NewTable())
		c.write(log)

		if len(log.Proposed) != c.want {
			t.Errorf("%s: proposed %+v, want %d commands", name, log.Proposed, c.want)
		}
	}
}

func TestOversizedValueIsRefused(t *testing.T) {
	t.Parallel()

	log := notestest.NewLog(notestest.NewTable())
	value := notes.AnswersResult{Request: strings.Repeat("x", ownership.MaxNoteLen)}

	err := notes.Answers.Of(1).Set(t.Context(), log, value)
	if !errors.Is(err, segue.ErrTooLarge) || len(log.Proposed) > 0 || notes.Answers.Fits(value) {
		t.Errorf("Set() = %v after %d proposals, want %v", err, len(log.Proposed), segue.ErrTooLarge)
	}
}

func TestUnreadableNoteIsMissingAndCanBeReplaced(t *testing.T) {
	t.Parallel()

	for _, text := range []string{`{"format":2,"state":"failed"}`, `{"format":1,"state":"failed"`, ""} {
		table, key := notestest.NewTable(), notes.Hooks.Of(1, admin.BeforeMove)
		table.Notes = []ownership.Note{{Revision: 1, Key: "before_move", Version: 4, Value: text}}

		n := key.Read(table)
		if n.Found || n.Value != (notes.HookRun{}) {
			t.Errorf("%q is read as %+v", text, n.Value)
		}

		n, err := n.Update(t.Context(), notestest.NewLog(table), notes.HookRun{Release: "2"})
		if err != nil || n.Value.Release != "2" {
			t.Errorf("%q is replaced by %+v, %v", text, n.Value, err)
		}
	}
}

func TestAllYieldsOneKindNewestFirst(t *testing.T) {
	t.Parallel()

	table := notestest.NewTable()
	log := notestest.NewLog(table)

	set(t, log, notes.StorePosition.Of(7), notes.Position{Commit: 1})
	set(t, log, notes.StorePosition.Of(8), notes.Position{Commit: 2})
	set(t, log, notes.StoreRewind.Of(9), notes.Rewind{Count: 1})
	set(t, log, notes.StorePosition.Of(7), notes.Position{Commit: 3})

	got := ""
	for inc, p := range notes.StorePosition.All(table) {
		got += fmt.Sprintf("%d:%d ", inc, p.Commit)
	}

	if want := "7:3 8:2 "; got != want {
		t.Errorf("All() yields %q, want %q", got, want)
	}
}

// Segue 0.7.0 stored the field "older" beside nodes of earlier versions.
func TestStoredOrderWithARetiredField(t *testing.T) {
	t.Parallel()

	table := notestest.NewTable()
	table.Apply(table.Index+1, ownership.Note{Revision: 1, Key: "order", Version: 1, Value: `{"request":"r","adds":true,"older":true}`}.Command())

	if n := notes.Order.Of(1).Read(table); !n.Found || !n.Value.Adds {
		t.Errorf("read %+v, want the stored order", n.Value)
	}
}
