package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/testkit/demo"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newDemo(a *app) *cobra.Command {
	var (
		cfg  demo.Config
		file string
	)

	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a rollout and a rollback under load on this machine",
		Long: "Start two releases of the donation example, then roll out, undo and roll out again under load.\n" +
			"Finally stop the old nodes and check the state against every acknowledged write. The example is\n" +
			"built in, so the demo needs neither Go nor a checkout.\n\n" +
			"Exits with 0 only if every process moved and no request failed, was lost or ran twice.",
		Example: "  segue demo\n  segue demo --kill\n  segue demo --power-loss\n  segue demo --bad-release\n" +
			"  segue demo --to 2.0.0 --json out.json\n  segue demo --processes 1000 --nodes 1",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkDemo(cmd, &cfg, file); err != nil {
				return err
			}

			return a.demo(cmd.Context(), cfg, file)
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.To, "to", demo.DefaultTo, "release to roll out: "+strings.Join(demo.Releases(), " or "))
	f.IntVar(&cfg.Processes, "processes", demo.DefaultProcesses, "number of campaigns, each a process with a kilobyte of state")
	f.IntVar(&cfg.Nodes, "nodes", demo.DefaultNodes, "nodes of each release: 1, 3 or 5")
	f.IntVar(&cfg.RequestsPerSecond, "requests-per-second", demo.DefaultRequestsPerSecond, "request rate; half of the requests are writes")
	f.Uint64Var(&cfg.Requests, "requests", 0, "repeat rollout and undo until this many requests were sent (default: once)")
	f.BoolVar(&cfg.Kill, "kill", false, "kill two nodes of the new release in each rollout, one while shards move and one in the bake")
	f.IntVar(&cfg.PowerLosses, "power-loss", 0, "kill all nodes this many times at random moments")
	f.Lookup("power-loss").NoOptDefVal = strconv.Itoa(demo.DefaultPowerLosses)
	f.BoolVar(&cfg.BadRelease, "bad-release", false,
		"try to roll out a release that converts state wrongly, and see the answers gate stop it")
	a.pathVar(f, &file, "json", "", "write the ledger to this file")
	a.pathVar(f, &cfg.Programs, "programs", "", "directory with the example's binaries (default: the built-in example)")
	a.pathVar(f, &cfg.KeepLogs, "keep-logs", "", "directory in which to keep node logs (default: discard them)")
	cmd.AddCommand(&cobra.Command{
		Use:                "node",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			return demo.RunNode(context.WithoutCancel(cmd.Context()), args) // the node handles signals itself
		},
	})

	return cmd
}

// checkDemo validates the flags before anything is started.
func checkDemo(cmd *cobra.Command, cfg *demo.Config, file string) error {
	for name, n := range map[string]*int{
		"processes": &cfg.Processes, "nodes": &cfg.Nodes, "requests-per-second": &cfg.RequestsPerSecond, "power-loss": &cfg.PowerLosses,
	} {
		switch {
		case !cmd.Flags().Changed(name):
			*n = 0 // selects the default, which depends on the other flags
		case *n <= 0:
			return usagef("--%s %d must be positive", name, *n)
		}
	}

	if err := cfg.Validate(); err != nil {
		return usagef("%v", err)
	}

	return checkFile("json", file)
}

// checkFile rejects an output path that is a directory or lies in a missing one. An empty path is accepted.
func checkFile(flag, file string) error {
	if file == "" {
		return nil
	}

	if info, err := os.Stat(filepath.Dir(file)); err != nil || !info.IsDir() {
		return usagef("--%s %s: directory %s does not exist", flag, file, filepath.Dir(file))
	}

	if info, err := os.Stat(file); err == nil && info.IsDir() {
		return usagef("--%s %s is a directory", flag, file)
	}

	return nil
}

// writeJSON writes v as JSON, unless file is empty.
func writeJSON(file string, v any) error {
	if file == "" {
		return nil
	}

	b, err := render.EncodeJSON(v, "  ")
	if err != nil {
		return err
	}

	return writeText(file, string(b))
}

// writeText writes text, unless file is empty.
func writeText(file, text string) error {
	if file == "" {
		return nil
	}

	if err := os.WriteFile(file, []byte(text), 0o644); err != nil { //nolint:gosec // world-readable, as the results are not secret
		return fmt.Errorf("write %s: %w", file, err)
	}

	return nil
}

func (a *app) demo(ctx context.Context, cfg demo.Config, file string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the segue executable: %w", err)
	}

	cfg.NodeCommand = []string{self, "demo", "node"}

	inner, cancel := a.within(ctx, 0)
	defer cancel()

	v := &demoView{a: a, began: a.Now(), screen: a.NewScreen()}
	cfg.Environ = os.Environ()
	cfg.Note = v.note
	cfg.Show = v.show

	report, err := demo.Run(inner, cfg)

	v.screen.Clear()

	if (len(report.Phases)+len(report.PowerLosses) > 0 || report.Answers != nil) && inner.Err() == nil {
		err = errors.Join(err, a.demoReport(&report, file))
	}

	switch {
	case err == nil:
		a.Notef("no request failed, and no write was lost or duplicated")
	case ctx.Err() != nil:
		return &exitError{code: exitInterrupted, err: errors.New("interrupted; all nodes were stopped and their files removed")}
	case inner.Err() != nil:
		return &exitError{code: exitTimeout, err: errors.New("timed out; all nodes were stopped and their files removed")}
	}

	return judgeDemo(err)
}

// judgeDemo returns the demo's exit error. An incomplete rollout and missing programs have their own codes. Any
// other error exits with 1. The usual mapping of API errors to exit codes would blame the user's flags or cluster
// for a failure of the demo's own nodes.
func judgeDemo(err error) error {
	if err == nil {
		return nil
	}

	e := &exitError{code: exitUnexpected, err: err, next: "segue demo --keep-logs DIR"}

	if p, ok := errors.AsType[*demo.PhaseError](err); ok {
		if r, ok := errors.AsType[*exitError](outcomeOf(p.Rollout)); ok {
			e.code = r.code
		}
	}

	if errors.Is(err, demo.ErrNoPrograms) {
		e.code, e.next = exitNotFound, ""
	}

	return e
}

// demoReport prints the demo's results, and writes them as JSON to file unless file is empty.
func (a *app) demoReport(r *demo.Report, file string) error {
	if err := writeJSON(file, r); err != nil {
		return fmt.Errorf("encode the ledger: %w", err)
	}

	return a.Print(r, func() string { return a.demoText(r) })
}

// demoText formats the demo's results as tables.
func (a *app) demoText(r *demo.Report) string {
	if len(r.PowerLosses) > 0 {
		return a.powerLossText(r)
	}

	if r.Answers != nil {
		return a.badReleaseText(r)
	}

	t := &render.Table{Columns: []render.Column{
		{Name: "PHASE"},
		{Name: "RESULT", Paint: render.PaintWord},
		{Name: "TOOK", Right: true},
		{Name: "MOVED", Right: true},
		{Name: "QUARANTINED", Right: true},
		{Name: "HELD", Right: true},
		{Name: "LOST", Right: true},
	}}

	for i := range r.Phases {
		p := &r.Phases[i]
		t.Add(p.Name, string(p.Result), phrase.Took(time.Duration(p.Seconds*float64(time.Second))),
			phrase.Count(p.Moved), phrase.Count(p.Quarantined),
			phrase.Count(uint64(max(p.Held, 0))), phrase.Count(p.Lost))
	}

	var s render.Sheet

	killed := ""
	if r.Nodes.Killed > 0 {
		killed = fmt.Sprintf(", %d of which were killed", r.Nodes.Killed)
	}

	s.Line("Releases", "%s -> %s -> %s -> %s, %d and %d nodes%s", r.From, r.To, r.From, r.To, r.Nodes.Old, r.Nodes.New, killed)

	processes := phrase.Count(uint64(max(r.Processes, 0)))
	if r.Bytes > 0 {
		processes += ", " + render.Bytes(r.Bytes)
	}

	s.Line("Processes", "%s", processes)
	addOutcomes(&s, r)
	s.Line("Pauses", "p50 %s  p99 %s  p99.9 %s  max %s",
		phrase.Millis(r.PauseMS.P50), phrase.Millis(r.PauseMS.P99), phrase.Millis(r.PauseMS.P999),
		phrase.Millis(r.PauseMS.Max))
	s.Line("Gaps", "p50 %s  p99 %s  max %s, seen by clients of one process",
		phrase.Millis(r.GapMS.P50), phrase.Millis(r.GapMS.P99), phrase.Millis(r.GapMS.Max))
	s.Line("Machine", "%s, late by at most %s",
		phrase.Plural(uint64(max(r.Machine.CPUs, 0)), "CPU", "CPUs"), phrase.Millis(r.Machine.HiccupMaxMS))

	return t.Text(a.Printer) + "\n" + s.String()
}

// addOutcomes adds the counts of requests, writes, timers, messages and events to s, with those that failed, were
// lost or were duplicated.
func addOutcomes(s *render.Sheet, r *demo.Report) {
	s.Line("Requests", "%s sent, %s failed, %s retried; p50 %s  p99 %s  max %s",
		phrase.Count(r.Requests.Sent), phrase.Count(r.Requests.Failed),
		phrase.Count(r.Requests.Retried), phrase.Millis(r.Requests.P50MS), phrase.Millis(r.Requests.P99MS), phrase.Millis(r.Requests.MaxMS))
	s.Line("Writes", "%s acknowledged, %s lost, %s duplicated", phrase.Count(r.Writes.Acknowledged), phrase.Count(r.Writes.Lost),
		phrase.Count(r.Writes.Duplicated))
	s.Line("Timers", "%s set, %s fired, %s lost, %s duplicated",
		phrase.Count(r.Timers.Set), phrase.Count(r.Timers.Fired), phrase.Count(r.Timers.Lost),
		phrase.Count(r.Timers.Duplicated))
	s.Line("Messages", "%s sent, %s arrived, %s lost, %s duplicated", phrase.Count(r.Messages.Sent), phrase.Count(r.Messages.Arrived),
		phrase.Count(r.Messages.Lost), phrase.Count(r.Messages.Duplicated))
	s.Line("Watchers", "%s, which saw %s changes; %s missed the last one",
		phrase.Plural(uint64(max(r.Watchers.Clients, 0)), "client", "clients"),
		phrase.Count(r.Watchers.Changes), phrase.Count(r.Watchers.Missed))

	if f := r.Followers; f.Events > 0 {
		s.Line("Followers", "%d clients of one further process got %s events each; %s missed, %s repeated, %s left", f.Clients,
			phrase.Count(f.Events), phrase.Count(f.Missed), phrase.Count(f.Repeated), phrase.Count(f.Left))
	}
}

func (a *app) badReleaseText(r *demo.Report) string {
	var s render.Sheet

	s.Line("Releases", "%s -> %s", r.From, r.To)
	s.Line("Answers", "%s  %s", a.Word(strings.ToUpper(string(r.Answers.Verdict))), render.Cell(r.Answers.Summary))
	addOutcomes(&s, r)

	return s.String() + a.AnswersText(r.Answers)
}

func (a *app) powerLossText(r *demo.Report) string {
	t := &render.Table{
		Columns: []render.Column{{Name: "POWER LOSS DURING"}, {Name: "NODES KILLED", Right: true}, {Name: "SERVING AFTER", Right: true}},
	}

	for _, p := range r.PowerLosses {
		took := ""
		if p.Seconds > 0 {
			took = phrase.Took(time.Duration(p.Seconds * float64(time.Second)))
		}

		t.Add(p.During, strconv.Itoa(p.Nodes), took)
	}

	var s render.Sheet

	s.Line("Processes", "%s, with --durability sync", phrase.Count(uint64(max(r.Processes, 0))))
	addOutcomes(&s, r)

	return t.Text(a.Printer) + "\n" + s.String()
}

// A demoView shows the demo's progress: redrawn in place on a terminal, and line by line elsewhere.
type demoView struct {
	a      *app
	began  time.Time
	step   string    // the step in the last printed line
	at     time.Time // when that line was printed
	screen *render.Screen
}

func (v *demoView) note(line string) {
	v.screen.Clear()
	v.a.Notef("%6s  %s", phrase.Took(v.a.Now().Sub(v.began)), line)
}

func (v *demoView) show(p demo.Progress) {
	if v.a.Redraws() {
		v.screen.Draw(v.text(p))

		return
	}

	now := v.a.Now()
	if p.Step == v.step && now.Sub(v.at) < render.CountsEvery {
		return
	}

	v.step, v.at = p.Step, now
	line := p.Step

	if ro := p.Rollout; ro != nil {
		line += fmt.Sprintf(": %s %d/%d shards", ro.Phase, ro.Share.At, ro.Share.Total)
	}

	if p.Sent > 0 {
		line += fmt.Sprintf("; %s requests, %s failed", phrase.Count(p.Sent), phrase.Count(p.Failed))
	}

	v.a.Notef("%6s  %s", phrase.Took(now.Sub(v.began)), line)
}

// text returns the lines that are redrawn on a terminal.
func (v *demoView) text(p demo.Progress) string {
	text := fmt.Sprintf("%6s  %s ...  %s requests, %s failed\n",
		phrase.Took(v.a.Now().Sub(v.began)), p.Step, phrase.Count(p.Sent), phrase.Count(p.Failed))

	if ro := p.Rollout; ro != nil {
		text += v.a.RolloutText(*ro) + render.Bar(ro.Share, v.a.Width()) + "\n"
	}

	return text
}
