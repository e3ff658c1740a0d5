package answers_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

func TestLedgerKeepsUnexpectedDifferencesAndNoValues(t *testing.T) {
	t.Parallel()

	var tally answers.Tally

	for i := range 200 {
		handler := fmt.Sprint("account.h", i)
		tally.Cover(answers.Coverage{Handler: handler, Processes: 1})
		tally.Add(&answers.Finding{Handler: handler, Field: "reply.ID", Noisy: 1})
		tally.Add(&answers.Finding{
			Handler: handler, Field: "reply.Cents", Differs: 1, Keys: []string{strings.Repeat("<", 255)}, Example: &answers.Example{Old: "secret"},
		})
	}

	table := notestest.NewTable()
	entry := answers.NewEntry(table, &rollout.Request{ID: "a", To: "2"}, tally.Report(nil), []admin.RehearsedKind{{Kind: "account"}, {Kind: "other"}})

	_, err := notes.Answers.Of(1).Read(table).Update(t.Context(), notestest.NewLog(table), entry.Shortened())
	if err != nil || len(table.Notes) != 1 || strings.Contains(table.Notes[0].Value, "secret") {
		t.Fatalf("notes = %+v, %v", table.Notes, err)
	}

	table.Rollouts = []ownership.Rollout{{Revision: 1, Request: "a", To: ownership.RolloutStart{To: "2"}.Unstarted("").To, Unstarted: true}}

	stored, _ := answers.EntryOf(table, &table.Rollouts[0])
	if n := len(answers.Unexpected(&stored.Report)); n < 20 || n+stored.Report.Omitted != 600 {
		t.Errorf("%d unexpected differences are stored, and %d entries omitted", n, stored.Report.Omitted)
	}

	if r := answers.RejectionOf(table, "2"); r.Revision != 1 || fmt.Sprint(r.Kinds) != "[account]" {
		t.Errorf("rejection = %+v", r)
	}

	if _, ok := answers.EntryOf(table, &ownership.Rollout{Revision: 1, Request: "b"}); ok {
		t.Error("the note of an abandoned start counts for another rollout")
	}
}

func TestRareAgreementOfARandomFieldIsNoise(t *testing.T) {
	t.Parallel()

	for noisy, want := range map[uint64]admin.AnswersVerdict{5000: admin.AnswersPass, 50: admin.AnswersFail} {
		var tally answers.Tally

		tally.Cover(answers.Coverage{Handler: "a.b", Processes: 10000})
		tally.Add(&answers.Finding{Handler: "a.b", Field: "reply", Differs: 1, Noisy: noisy})

		if got := tally.Report(nil).Verdict; got != want {
			t.Errorf("one difference beside %d noisy processes: %s, want %s", noisy, got, want)
		}
	}
}
