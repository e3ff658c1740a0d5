package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// rehearseFlags are the flags of "segue rehearse".
type rehearseFlags struct {
	req            admin.RehearsalRequest
	gate, messages string
	backup         backupRehearsal
}

func newRehearse(a *app) *cobra.Command {
	var o rehearseFlags

	cmd := &cobra.Command{
		Use:   "rehearse --to RELEASE",
		Short: "Test a rollout and its rollback on copies of all processes",
		Long: "Convert a copy of every process to the target release and back, run sampled messages on it in both\n" +
			"releases, and report failures and differences. Nodes of that release must already be members.\n" +
			"Processes keep serving and do not move. With --backup, no cluster is needed.\n\n" +
			"Exits with 3 if a state does not survive the round trip, and with 5 if some could not be tested.\n" +
			"With --gate answers or --backup, it also exits with 3 on an unexpected difference, and with 5 if\n" +
			"nothing could be compared.",
		Example: "  segue rehearse --to 1.0.1\n  segue rehearse --to 1.0.1 --gate answers --values\n" +
			"  segue rehearse --backup monday.segue --old ./app-1.0.0 --new ./app --messages messages.jsonl\n" +
			"  segue rollout start --to 1.0.1 --rehearse",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.runRehearse(cmd.Context(), &o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.req.To, "to", "", "target release (required without --backup)")
	f.StringVar(&o.gate, "gate", "", "answers: fail if the releases differ unexpectedly")
	f.BoolVar(&o.req.Values, "values", false, "show real values of each difference, which may be personal data")
	a.pathVar(f, &o.messages, "messages", "", `file with more messages to run, as lines of {"kind": ..., "handler": ..., "message": ...}`)
	a.pathVar(f, &o.backup.file, "backup", "", "rehearse this backup on this machine, instead of a cluster")
	a.pathVar(f, &o.backup.old, "old", "", "program of the current release, for --backup")
	a.pathVar(f, &o.backup.next, "new", "", "program of the target release, for --backup")
	f.StringArrayVar(&o.backup.args, "arg", nil, "argument for both programs, such as a subcommand; may be repeated")

	return cmd
}

func (a *app) runRehearse(ctx context.Context, o *rehearseFlags) (err error) {
	if o.gate != "" && o.gate != admin.GateAnswers {
		return usagef("--gate %q: a rehearsal can only evaluate the gate answers", o.gate)
	}

	if err := o.backup.validate(o.req.To); err != nil {
		return err
	}

	messages, err := readMessages(o.messages)
	if err != nil {
		return err
	}

	if len(messages) > 0 {
		o.req.Messages = &messages
	}

	var re admin.Rehearsal

	offline := o.backup.file != ""
	if offline {
		re, err = a.rehearseBackup(ctx, &o.backup, o.req)
	} else {
		re, err = a.rehearse(ctx, o.req)
	}

	if err != nil {
		return err
	}

	if err := a.Print(re, func() string { return a.rehearsalText(re) }); err != nil {
		return err
	}

	if err := judgeRehearsal(re); err != nil {
		return err
	}

	switch differs := a.judgeAnswers(re.Answers); {
	case offline, differs != nil && o.gate != "":
		return differs
	case differ(re.Answers) && phrase.Panics(re.Answers):
		a.Notef("warning: the new release panics; --values shows why, and --gate answers stops a rollout for it")
	case differ(re.Answers):
		a.Notef("warning: the releases differ; --values shows how, and --gate answers stops a rollout for it")
	case re.Answers != nil:
		a.Nextf("segue rollout start --to %s --gate answers --watch", render.Cell(re.To))
	default:
		a.Nextf("segue rollout start --to %s --watch", render.Cell(re.To))
	}

	return nil
}

// readMessages reads the file of --messages. It returns nil if path is empty.
func readMessages(path string) ([]admin.SampleMessage, error) {
	if path == "" {
		return nil, nil
	}

	f, err := os.Open(path)
	if err != nil {
		return nil, usagef("--messages: %v", err)
	}
	defer f.Close()

	var list []admin.SampleMessage

	lines := json.NewDecoder(f)
	lines.DisallowUnknownFields()

	for {
		m := admin.SampleMessage{Message: json.RawMessage("{}")}

		switch err := lines.Decode(&m); {
		case errors.Is(err, io.EOF):
			return list, nil
		case err != nil:
			return nil, usagef(`--messages %s: message %d: %v; want {"kind": ..., "handler": ..., "message": ...}`, path, len(list)+1, err)
		}

		list = append(list, m)
	}
}

// judgeAnswers returns the exit error for the gate "answers", which compares how both releases handle the same
// messages. It returns nil if the gate passed.
func (a *app) judgeAnswers(r *admin.Answers) error {
	switch {
	case r == nil:
		return &exitError{code: exitUnavailable, err: errors.New("the rehearsal compared no answers")}
	case differ(r) && a.Format.HumanReadable(): // the report has the summary
		return &exitError{code: exitRefused, err: errors.New("the gate answers failed")}
	case differ(r):
		return &exitError{code: exitRefused, err: errors.New(render.Cell(r.Summary))}
	case r.Verdict != admin.AnswersPass:
		return &exitError{code: exitUnavailable, err: errors.New(render.Cell(r.Summary))}
	}

	return nil
}

// rehearse runs a rehearsal in the cluster.
func (a *app) rehearse(ctx context.Context, req admin.RehearsalRequest) (admin.Rehearsal, error) {
	if req.To == "" {
		return admin.Rehearsal{}, usagef("--to is required: the target release")
	}

	c, err := a.client()
	if err != nil {
		return admin.Rehearsal{}, err
	}
	defer c.Close()

	return a.rehearseWith(ctx, c, req)
}

// rehearseWith runs a rehearsal to its end and shows its progress.
func (a *app) rehearseWith(ctx context.Context, c *admin.Client, req admin.RehearsalRequest) (admin.Rehearsal, error) {
	ctx, cancel := a.within(ctx, 0)
	defer cancel()

	screen := a.NewScreen()
	said := a.Now()

	re, err := c.Rehearse(ctx, req, func(re admin.Rehearsal) {
		line := fmt.Sprintf("rehearsed %s of %s", phrase.Count(re.Rehearsed), phrase.Plural(re.Processes, "process", "processes"))

		switch {
		case a.Redraws():
			screen.Draw(line)
		case a.Now().Sub(said) >= render.CountsEvery:
			said = a.Now()
			a.Notef("%s", line)
		}
	})

	screen.Clear()

	switch {
	case errors.Is(err, context.Canceled):
		return re, &exitError{code: exitInterrupted, err: errors.New("the rehearsal was interrupted; nothing has moved")}
	case errors.Is(err, context.DeadlineExceeded):
		return re, &exitError{code: exitTimeout, err: errors.New("the rehearsal timed out; nothing has moved")}
	}

	return re, err
}

// rehearseFirst rehearses before a rollout. It prints to stderr, because stdout is for the rollout's result.
func (a *app) rehearseFirst(ctx context.Context, to string) error {
	re, err := a.rehearse(ctx, admin.RehearsalRequest{To: to})
	if err != nil {
		return err
	}

	if err := judgeRehearsal(re); err != nil {
		a.Notef("%s", strings.TrimSuffix(a.rehearsalText(re), "\n"))

		return err
	}

	a.Notef("rehearsed %s in %s: all convert to %s and back", phrase.Plural(re.Rehearsed, "process", "processes"),
		phrase.Took(time.Duration(re.Seconds*float64(time.Second))), render.Cell(re.To))

	if differ(re.Answers) {
		a.Notef("warning: the releases answer differently; segue rehearse shows how")
	}

	return nil
}

// judgeRehearsal returns the exit error for a rehearsal, or nil if it passed.
func judgeRehearsal(re admin.Rehearsal) error {
	switch re.Result {
	case admin.RehearsalPassed:
		return nil
	case admin.RehearsalFailed:
		return &exitError{code: exitRefused, err: errors.New(unfitText(re))}
	case admin.RehearsalIncomplete, admin.RehearsalRuns:
	}

	return &exitError{code: exitUnavailable, err: errors.New("the rehearsal is incomplete; run it again")}
}

// unfitText says how many processes failed a rehearsal.
func unfitText(re admin.Rehearsal) string {
	bad := uint64(0)
	for _, k := range re.Kinds {
		bad += k.Failed + k.Changed
	}

	return fmt.Sprintf("%s would not survive the round trip to %s", phrase.Plural(bad, "process", "processes"), render.Cell(re.To))
}

// shownFailures limits the failures in a table. The other formats list all that the node reports.
const shownFailures = 20

func differ(r *admin.Answers) bool { return r != nil && r.Verdict == admin.AnswersFail }

// rehearsalResult combines the answers with [admin.Rehearsal].Result, which covers only the conversion of states.
func (a *app) rehearsalResult(re admin.Rehearsal) string {
	switch r := re.Answers; {
	case re.Result != admin.RehearsalPassed, r == nil, r.Verdict == admin.AnswersPass:
		return a.Word(strings.ToUpper(string(re.Result)))
	case phrase.Panics(r):
		return a.Word("PANICKED")
	case differ(r):
		return a.Word("DIFFERS")
	}

	return a.Word("PARTIAL") + "  all states convert"
}

func (a *app) rehearsalText(re admin.Rehearsal) string {
	var s render.Sheet

	s.Line("Rehearsal", "%s -> %s  %s", render.Cell(re.From), render.Cell(re.To), a.rehearsalResult(re))

	if r := re.Answers; r != nil {
		s.Line("Answers", "%s  %s", a.Word(strings.ToUpper(string(r.Verdict))), render.Cell(r.Summary))
	}

	s.Line("Took", "%s", phrase.Took(time.Duration(re.Seconds*float64(time.Second))))
	s.Line("Rehearsed", "%s of %s", phrase.Count(re.Rehearsed), phrase.Plural(re.Processes, "process", "processes"))

	for i, text := range slices.Concat(re.Unfinished, re.Unseen) {
		s.Line(render.FirstLabel(i, "Left out"), "%s", render.Cell(text))
	}

	kinds := "\n" + rehearsedTable(re).Text(a.Printer)
	if len(re.Failures) == 0 && differ(re.Answers) {
		return s.String() + a.AnswersText(re.Answers) + kinds
	}

	text := s.String() + kinds

	if len(re.Failures) > 0 {
		text += "\n" + failureTable(re.Failures[:min(len(re.Failures), shownFailures)]).Text(a.Printer)
	}

	if more := len(re.Failures) - shownFailures; more > 0 {
		text += fmt.Sprintf("... and %d more, with --output json\n", more)
	}

	return text + a.AnswersText(re.Answers)
}

func rehearsedTable(re admin.Rehearsal) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "KIND"},
		{Name: "PASSED", Right: true},
		{Name: "CHANGED", Right: true},
		{Name: "FAILED", Right: true},
		{Name: "PARKED", Right: true, Wide: true},
		{Name: "ENDED", Right: true, Wide: true},
		{Name: "SKIPPED", Right: true, Wide: true},
		{Name: "SIZE", Right: true},
		{Name: "LARGEST", Right: true},
		{Name: "PAUSE P50", Right: true},
		{Name: "P99", Right: true},
		{Name: "MAX", Right: true},
		{Name: "LARGEST PROCESS", Wide: true},
	}}

	for _, k := range re.Kinds {
		t.Add(k.Kind, phrase.Count(k.Passed), phrase.Count(k.Changed), phrase.Count(k.Failed),
			phrase.Count(k.Parked), phrase.Count(k.Ended), phrase.Count(k.Skipped),
			render.Bytes(k.Bytes), render.Bytes(k.Largest), phrase.Millis(k.PauseMS.P50),
			phrase.Millis(k.PauseMS.P99), phrase.Millis(k.PauseMS.Max), k.Process)
	}

	return t
}

func failureTable(failures []admin.RehearsalFailure) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "PROCESS"}, {Name: "CLASS"}, {Name: "STEP"}, {Name: "FIELD"}, {Name: "REASON"}, {Name: "OP", Wide: true},
	}}

	for _, f := range failures {
		step := ""
		if f.From != 0 {
			step = fmt.Sprintf("%d -> %d", f.From, f.To)
		}

		t.Add(f.Process, f.Class, step, f.Field, f.Reason, f.Op)
	}

	return t
}
