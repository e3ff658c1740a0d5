package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// RolloutReport formats a rollout with the tables behind its verdict.
func (p *Printer) RolloutReport(ro admin.Rollout) string {
	return p.RolloutText(ro) + p.MeasurementsText(&ro) + p.AnswersText(ro.Ledger.Answers)
}

// RolloutText formats the details of a rollout.
func (p *Printer) RolloutText(ro admin.Rollout) string {
	var t Sheet

	t.Line("Rollout", "%d  %s -> %s  %s", ro.Revision, Cell(ro.From), Cell(ro.To), p.Word(strings.ToUpper(string(ro.Phase))))

	v := phrase.VerdictOf(&ro, false)
	if v.Message != "" {
		t.Line("", "%s", Cell(v.Message))
	}

	if v.Result != "" {
		t.Line("Verdict", "%s  %s", p.Word(strings.ToUpper(v.Result)), Cell(v.Headline))
	}

	for i, o := range v.Gates {
		t.Line(FirstLabel(i, "Gates"), "%s  %s", p.Word(strings.ToUpper(o.Verdict)), Cell(o.Why))
	}

	for i := len(ro.Opinions); i < len(ro.Gates); i++ {
		t.Line(FirstLabel(i, "Gates"), "%s", Cell(ro.Gates[i]))
	}

	started := fmt.Sprintf("%s ago by %s", p.Since(ro.Started), Cell(ro.Actor))
	if ro.Reason != "" {
		started += ": " + Cell(ro.Reason)
	}

	if ro.Undoes != 0 {
		started += fmt.Sprintf(" (undoes %d)", ro.Undoes)
	}

	t.Line("Started", "%s", started)

	if ro.Phase.Ended() {
		t.Line("Took", "%s", phrase.Took(ro.Updated.Sub(ro.Started)))
	}

	t.Line("Stages", "%s", stageRail(ro.RolloutSummary))

	if ro.Order != nil {
		t.Line("Order", "%s", Cell(phrase.Order(ro.Order)))
	}

	if ro.StageMS != 0 {
		t.Line("Rests", "%s", phrase.StageTime(ro.StageMS))
	}

	for i, process := range ro.Canary {
		t.Line(FirstLabel(i, "Canary"), "%s", Cell(process))
	}

	if ro.BakeMS > 0 {
		t.Line("Bake", "%s", phrase.Bake(&ro.RolloutSummary, p.Now()))
	}

	if ro.MaxQuarantined != nil {
		t.Line("Budget", "up to %s may be quarantined, then %s",
			phrase.Plural(uint64(*ro.MaxQuarantined), "process", "processes"), Cell(ro.OverBudget))
	}

	t.Line("Shards", "%d/%d at %s, %d moving, %d held", ro.Share.At, ro.Share.Total, Cell(ro.To), ro.Share.Moving, ro.Share.Held)
	ledgerLines(&t, ro.Ledger)

	return t.String()
}

// stageRail lists the stages, and marks the finished ones and the current one.
func stageRail(ro admin.RolloutSummary) string {
	var words []string

	for i := range ro.Stages {
		mark := " "

		switch {
		case i+1 < ro.Stage || ro.Phase == admin.Completed || ro.Phase == admin.Baking || ro.Phase == admin.Finalizing:
			mark = "x"
		case i+1 == ro.Stage && !ro.Phase.Ended():
			mark = ">"
		}

		words = append(words, fmt.Sprintf("[%s] %s", mark, phrase.Stage(&ro, i)))
	}

	return strings.Join(words, "  ")
}

// maxHeldLines is how many held shards, and how many quarantined processes, the text output lists. JSON and YAML
// output list all of them.
const maxHeldLines = 10

func ledgerLines(t *Sheet, l admin.Ledger) {
	t.Line("Ledger", "%s moved, %s quarantined, %s held, %s lost", phrase.Count(l.Moved), phrase.Count(l.Quarantined),
		phrase.Plural(uint64(len(l.Held)), "shard", "shards"), phrase.Count(l.Lost))
	t.Line("", "%s of shards, %s, %s aborted, %s died mid-handoff", phrase.Plural(l.Shards, "move", "moves"), Bytes(l.Bytes),
		phrase.Plural(l.AbortedSessions, "session", "sessions"), phrase.Plural(l.Restarts, "owner", "owners"))

	if l.Digest != "" {
		t.Line("Digest", "%s", Cell(l.Digest))
	}

	if l.PauseMS.Max > 0 {
		t.Line("Pauses", "p50 %s  p99 %s  p99.9 %s  max %s", phrase.Millis(l.PauseMS.P50), phrase.Millis(l.PauseMS.P99),
			phrase.Millis(l.PauseMS.P999), phrase.Millis(l.PauseMS.Max))
	}

	if len(l.Pacing) > 0 {
		var rules []string
		for _, r := range slices.Sorted(maps.Keys(l.Pacing)) {
			rules = append(rules, fmt.Sprintf("%s %s", Cell(r), phrase.Count(l.Pacing[r])))
		}

		t.Line("Pacing", "%s", strings.Join(rules, "  "))
	}

	for i, h := range l.Hooks {
		t.Line(FirstLabel(i, "Hooks"), "%s", hookText(&h))
	}

	heldLines(t, "Held", l.Held)
	heldLines(t, "Stayed", l.QuarantinedProcesses)
}

func hookText(h *admin.HookResult) string {
	text := fmt.Sprintf("%s (%s) %s", Cell(string(h.Hook)), Cell(h.Target), Cell(string(h.State)))

	if h.Node != "" && h.State != admin.HookPending {
		text += " on " + Cell(h.Node)
	}

	if !h.Started.IsZero() && !h.Ended.IsZero() {
		text += " after " + phrase.Took(h.Ended.Sub(h.Started))
	}

	if h.Attempts > 1 {
		text += fmt.Sprintf(", attempt %d", h.Attempts)
	}

	if h.Message != "" {
		text += ": " + Cell(h.Message)
	}

	return text
}

func heldLines(t *Sheet, name string, list []admin.Held) {
	for i, h := range slices.Backward(list) {
		if len(list)-i > maxHeldLines {
			t.Line(name, "and %d more (-o json)", i+1)

			break
		}

		t.Line(name, "shard %d  %s  %s", h.Shard, Cell(h.Process), Cell(h.Reason))

		name = ""
	}
}

// NextCommands lists the commands that apply to a rollout in its current phase.
func NextCommands(ro *admin.RolloutSummary) string { return strings.Join(phrase.Next(ro), "  |  ") }
